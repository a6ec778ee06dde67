//! etcd: forms the cluster once, then keeps it as the inventory describes it. Existing data is never re-initialised.

/// Shell text that can ask members for their health.
macro_rules! with_health {
    ($file:literal) => {
        concat!(include_str!("sh/health.sh"), include_str!($file))
    };
}

/// Shell text that can search for a write-ahead log.
macro_rules! with_wal {
    ($file:literal) => {
        concat!(include_str!("sh/wal.sh"), include_str!($file))
    };
}

mod adoption;
mod applied_inventory;
mod assessment;
pub(crate) mod authentication;
mod bounds;
mod causes;
mod cluster_agents;
mod cluster_view;
mod config;
mod drop_in;
mod effects;
mod findings;
mod immutable_settings;
mod install;
mod jobs;
mod leadership;
mod manual_install;
mod member_files;
mod member_findings;
mod member_view;
mod membership;
pub(crate) mod node;
pub(crate) mod other_cluster;
mod preconditions;
mod prior_cluster;
mod profile;
mod quorum_unreachable;
mod quota;
mod read;
mod recovery_commands;
mod repair;
mod requests;
mod restore;
mod restore_checks;
mod rolling_update;
mod running_members;
mod slow_disk;
mod stopped_cluster;
#[cfg(test)]
mod testing;
pub(crate) mod tls;
mod torn_wal;
mod upgrade;
mod wal;

use std::net::IpAddr;

use crate::facts::Facts;
use crate::facts::model::HostFacts;
use crate::inventory::{Inventory, Service};
use crate::plan::builder::{PlanBuilder, Rest};
use crate::resource::HostName;
use crate::services::common::{names, owners, units};

use member_view::MemberView;

pub use adoption::{adopt, by_hand, install_beside};
pub(crate) use applied_inventory::{Urgency, as_installed, edit_in_restore, installed_tls, repair_refused};
pub use assessment::{Assessment, ClusterState, MemberState};
pub use causes::cause;
pub(crate) use causes::is_stalled;
pub use cluster_view::assess;
pub use config::{InitialState, env, unit};
pub use effects::effects;
pub(crate) use immutable_settings::{Fixed, MEMBER, report_changes};
pub use install::directory;
pub(crate) use install::provide_programs;
pub(crate) use leadership::{hand_over_leadership, has_rejoined, other_healthy_members, others_are_healthy};
pub(crate) use member_view::member_health;
pub use profile::profile;
pub(crate) use repair::needs_repair;
pub use requests::requests;
pub(crate) use requests::{USERS_REQUEST, read_data_ids};
pub(crate) use restore::{record_restored_cluster, set_aside};
pub use restore::{restore, unpack};
pub(crate) use restore_checks::{check_restore, has_replaced_data, member_to_save, replaced_members};
pub use rolling_update::healthy_guard;
pub(crate) use running_members::find_installed;
pub(crate) use slow_disk::FsyncSource;
pub(crate) use stopped_cluster::remember_members;
pub(crate) use upgrade::remember_version;
pub(crate) use wal::ids as data_ids;

/// The systemd unit.
pub const UNIT: &str = units::ETCD.name;
/// The environment file.
pub const ENV_FILE: &str = owners::ETCD_ENV;
/// The unit file.
pub const UNIT_FILE: &str = units::ETCD.file;
/// The folder with all installed versions.
pub const HOME: &str = "/opt/kuboard-ha/etcd";
/// The link to the version in use.
pub const CURRENT: &str = "/opt/kuboard-ha/etcd/current";
/// The system user.
pub const USER: &str = names::ETCD_USER;
/// The programs that are installed, each with a link in `/usr/local/bin`.
pub const PROGRAMS: [&str; 3] = ["etcd", "etcdctl", "etcdutl"];

/// Manifest entry: the `ETCD_INITIAL_CLUSTER` of the first start on this host.
pub const BOOTSTRAP: &str = "etcd bootstrap";
/// Manifest entry: the id of the formed cluster, hexadecimal.
pub const CLUSTER_ID: &str = crate::facts::manifest::CLUSTER_ID;
/// Manifest entry: the file system of the data directory as `MOUNT-POINT UUID`, or `none` for the root file system.
pub const DISK: &str = "etcd disk";

/// Adds the jobs and findings of etcd.
pub fn plan(builder: &mut PlanBuilder<'_>) {
    if !builder.inventory.etcd.is_present() || node::report_collisions(builder) {
        return;
    }

    node::report_reset(builder);
    builder.stage("etcd", "etcd");
    let assessment = assess(builder.inventory, builder.observed);
    if report_changes(builder, Fixed::All)
        || prior_cluster::report_outdated_data(builder)
        || stopped_cluster::report(builder, &assessment)
    {
        return;
    }
    let can_plan = findings::report(builder, &assessment);
    if !can_plan || prior_cluster::report(builder, &assessment) {
        return;
    }

    let is_outgrown = quota::is_outgrown(builder);
    if quota::make_room(builder) || is_outgrown {
        if is_outgrown {
            let with_room = assess(builder.inventory, &builder.facts);
            jobs::add(builder, &with_room);
        }
        builder.end_part(Rest::CheckedLater);
    } else {
        jobs::add(builder, &assessment);
        // The members only show that they are empty when they have quorum again. A replica that starts would hide it.
        if assess(builder.inventory, &builder.facts).verdict == ClusterState::Emptied {
            builder.end_part(Rest::CheckedLater);
        }
    }
}

/// Adds the jobs that stop etcd on hosts that are no longer members, if there is a cluster without them. Their data and the record of their
/// cluster are kept, so a host can become a member again.
pub fn retire(builder: &mut PlanBuilder<'_>) {
    let hosts = &builder.inventory.etcd.hosts;
    let is_member = |host| {
        builder
            .predicted(host)
            .is_some_and(|predicted: &HostFacts| predicted.manifest.contains_key(CLUSTER_ID))
    };
    if hosts.iter().any(is_member) {
        owners::Belongings::of(Service::Etcd, builder.inventory).retire_leaving(builder);
    }
}

/// A healthy member, if possible not the leader.
pub fn healthy_member(builder: &PlanBuilder<'_>) -> Option<HostName> {
    let assessment = assess(builder.inventory, &builder.facts);
    let healthy = assessment.hosts(|state| *state == MemberState::Healthy);
    healthy.into_iter().min_by_key(|host| Some(host) == assessment.leader.as_ref())
}

/// Whether the running cluster has other members than the inventory, or one that has not finished joining. Stopped members give no
/// list, so their start relies on the inventory and the records.
pub(crate) fn has_unsettled_members(inventory: &Inventory, facts: &Facts) -> bool {
    let assessment = assess(inventory, facts);
    let views = MemberView::all(inventory, facts);
    let is_settled = |view: &MemberView<'_>| {
        let votes = assessment.entry(inventory, view.host).is_some_and(|member| !member.learner);
        votes && (view.etcd.is_none() || view.has_wal() && view.recorded_cluster().is_some())
    };
    let is_ours = views.iter().any(MemberView::is_ours);
    is_ours
        && !assessment.listed.is_empty()
        && !(assessment.extras.is_empty() && views.iter().all(is_settled))
}

/// Whether the member on a host answers reads.
pub(crate) fn serves(inventory: &Inventory, facts: &Facts, host: &HostName) -> bool {
    MemberView::of(inventory, facts, host).is_healthy()
}

/// The members that can take a backup. During an election none is healthy, but the backup waits for its end.
pub(crate) fn members_with_quorum(builder: &PlanBuilder<'_>) -> Vec<HostName> {
    let views = MemberView::all(builder.inventory, builder.observed);
    let is_electing = !views.iter().any(MemberView::is_healthy)
        && views.iter().filter(|view| view.status().is_some()).count() > views.len() / 2;
    let able = views.iter().filter(|view| view.is_healthy() || is_electing && view.status().is_some());
    able.map(|view| view.host.clone()).collect()
}

/// The etcd hosts that were observed.
pub fn observed_hosts(builder: &PlanBuilder<'_>) -> Vec<HostName> {
    let hosts = builder.inventory.etcd.hosts.iter();
    hosts.filter(|host| builder.observed.host(host).is_some()).cloned().collect()
}

/// Whether kuboard-ha has set up a member on any host.
pub fn is_set_up(builder: &PlanBuilder<'_>) -> bool {
    MemberView::all(builder.inventory, builder.observed).iter().any(MemberView::is_ours)
}

/// Whether this host was observed and has data of etcd.
pub fn has_data(builder: &PlanBuilder<'_>, host: &HostName) -> bool {
    MemberView::of(builder.inventory, builder.observed, host).has_wal()
}

/// Whether etcd stores any key. If no member answers, a recorded cluster counts as in use.
pub fn is_in_use(inventory: &Inventory, facts: &Facts) -> bool {
    let views = MemberView::all(inventory, facts);
    let stored: Vec<bool> = views.iter().filter_map(|view| view.etcd?.stored.known().copied()).collect();
    if stored.is_empty() {
        views.iter().any(|view| view.recorded_cluster().is_some())
    } else {
        stored.contains(&true)
    }
}

/// `http://10.99.16.11:2380`, with brackets around an IPv6 address.
fn url(address: IpAddr, port: u16) -> String {
    match address {
        IpAddr::V4(address) => format!("http://{address}:{port}"),
        IpAddr::V6(address) => format!("http://[{address}]:{port}"),
    }
}

/// The same URL with https, or with http.
fn with_tls(url: &str, has_tls: bool) -> String {
    let place = url.split_once("://").map_or(url, |(_, place)| place);
    format!("{}://{place}", if has_tls { "https" } else { "http" })
}

/// The URL of a host's member for other members, without TLS. It identifies the member with either scheme.
fn peer_url(inventory: &Inventory, host: &HostName) -> String {
    url(inventory.address(host), inventory.etcd.peer_port)
}

/// The URL of a host's member for clients, as the inventory describes it.
fn client_url(inventory: &Inventory, host: &HostName) -> String {
    tls::Listeners::wanted(inventory).client_url(inventory, host)
}
