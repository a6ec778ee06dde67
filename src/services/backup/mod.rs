//! Backups of etcd. A timer on every etcd host saves the data and proves the copy by starting a temporary etcd with it. `up --restore`
//! restores one. If kuboard-ha does not manage etcd, the hosts of the replicas save the objects of Kuboard.

mod audit_log;
mod causes;
pub(crate) mod change;
pub(crate) mod findings;
mod identity;
mod last;
mod list;
mod loss;
mod objects;
mod off_site;
mod present;
mod probe;
mod requested;
mod restore;

use minijinja::context;

use crate::diagnosis::Evidence;
use crate::event::Cause;
use crate::facts::backup::BackupReason;
use crate::facts::model::Facts;
use crate::facts::requests::{FactRequests, FileRequest};
use crate::inventory::Inventory;
use crate::language::{choose, tr};
use crate::limits;
use crate::plan::builder::{JobBuilder, Milestone, PlanBuilder};
use crate::plan::diff::FileWanted;
use crate::plan::manual;
use crate::plan::model::{BEFORE_CHANGE, Finding, JobId, Reason, Risk, Step};
use crate::render::{RenderError, render};
use crate::resource::{Content, HostName, ResourceId};
use crate::services::common::jobs::{BACKUP_INSTALL_JOB, BASELINE_JOB, SCHEDULE_JOB};
use crate::services::common::owners::{BACKUP_SCRIPT as SCRIPT, Belongings, Component, certificate_copy};
use crate::services::common::timers::{install, script_file, start};
use crate::services::common::units;
use crate::services::{Service, etcd, kuboard};
use crate::shell::{Procedure, TITLE, quote};
use crate::template;

pub use crate::facts::backup::age;
pub use crate::facts::lineage::NEWEST;
pub use crate::services::common::usage::users_prefix;
pub(crate) use audit_log::before_retention;
pub(crate) use last::{LastBackup, before_stop, copy_last, last_backup};
pub(crate) use list::{AUDIT_LOG, find_audit_log, mark_damaged};
pub use list::{all, find, folder};
pub(crate) use loss::{DATA_LOST, check_data, refuse_other_store};
pub(crate) use off_site::is_in_folder;
pub use off_site::newest_copy;
pub(crate) use probe::described_audit_log;
pub use probe::{described, is_name, probe};
pub use requested::take;
pub(crate) use requested::{SKIPPED, is_possible};
pub(crate) use restore::{STAGE as RESTORE_STAGE, lacks_undo, resolve, returned_members, undo};
pub use restore::{has_begun, restore};

pub(crate) const STAGE: &str = "backup";
const SERVICE: &str = units::BACKUP.name;
const TIMER: &str = units::BACKUP_TIMER.name;

/// Functions that all scripts on the hosts share.
const FUNCTIONS: &str = concat!(
    include_str!("../../shell/ours.sh"),
    "\n",
    include_str!("places.sh"),
    "\n",
    include_str!("failure.sh"),
    "\n",
    include_str!("space.sh"),
    "\n",
    include_str!("catalog.sh"),
    "\n",
    include_str!("retention.sh")
);
/// Functions for the folders with backups.
const STORE: &str = include_str!("store.sh");
/// Functions that both formats of etcd backups share.
const BUNDLE: &str = include_str!("bundle.sh");

/// Adds what to observe on the hosts of etcd and QuestDB.
pub fn requests(inventory: &Inventory, host: &HostName, requests: &mut FactRequests) {
    let is_member = members(inventory).contains(host);
    if is_member {
        present::requests(inventory, requests);
        for path in leftovers(inventory).1 {
            requests.files.insert(path, FileRequest::default());
        }
        requests.units.extend([SERVICE, TIMER].map(|unit| (unit.to_owned(), Vec::new())));
    }
    if audit_log::requests(inventory, host, requests) || is_member {
        off_site::requests(inventory, requests);
        requests.probes.push(probe());
    }
}

/// Applies the effects of a step.
pub fn effects(step: &Step, host: &HostName, inventory: &Inventory, facts: &mut Facts) {
    off_site::effects(step, host, inventory, facts);
    identity::effects(step, host, facts);
    last::effects(step, host, facts);
}

/// The cause if a step has failed because of the storage for off-site copies.
pub(crate) fn cause(evidence: &Evidence) -> Option<Cause> {
    causes::of_storage(evidence.printed(&causes::OF_STORAGE)?, &evidence.observed.system)
}

/// Adds the jobs that schedule backups on the etcd hosts. The timers start once etcd works, whatever the replicas do.
pub fn plan(builder: &mut PlanBuilder<'_>) {
    if let Some(request) = builder.goal.restore()
        && let Some(agents) = request.source.archive().and_then(|archive| archive.agents.as_ref())
    {
        kuboard::lost_agents(builder, agents);
    }
    builder.stage(STAGE, choose("Backups", "备份"));
    let identity = identity::DataIdentity::of(builder);
    identity.share(builder);
    for host in hosts(builder) {
        match files(builder.inventory, &host) {
            Ok(files) => schedule(builder, &host, files, &identity),
            Err(error) => builder.find(Finding::defect(Some(&host), "backup.template", &error)),
        }
    }
    off_site::plan(builder);
    audit_log::plan(builder);
    retry_failed(builder);
    findings::report(builder);
}

/// Takes a failed backup again after the changes of this plan, which may remove its cause. If it still fails, `status` keeps showing that.
fn retry_failed(builder: &mut PlanBuilder<'_>) {
    if builder.busy().is_empty() {
        return;
    }
    for host in hosts(builder) {
        let mut job = builder.job("backup.retry", STAGE, &host);
        job.after([&JobId::new(BASELINE_JOB, &host)]);
        let failure = job.predicted().and_then(|predicted| predicted.backups.failure.as_ref());
        if failure.is_some_and(|failure| !failure.is_temporary()) {
            retry(&mut job, SCRIPT, "etcd");
        }
        job.done();
    }
    audit_log::retry_failed(builder);
}

fn retry(job: &mut JobBuilder<'_, '_>, script: &str, service: &str) {
    let procedure =
        script_call("backup.take", script, "", choose("retry the failed backup", "重试失败的备份"));
    let reason = Reason::Needed(tr!("this run may have fixed the cause", "本次运行可能已排除了原因"));
    job.call(ResourceId::new(service, "backup"), procedure.optional(), reason, Risk::None, limits::DATA);
}

/// Adds the job that takes a backup before the first risky change of a plan. If it fails, the change does not begin. Returns the jobs to wait
/// for.
pub fn before_change(builder: &mut PlanBuilder<'_>, after: &[JobId]) -> Vec<JobId> {
    let mut before = after.to_vec();
    if let Some(job) = builder.job_ids().into_iter().find(|job| job.as_str().starts_with(BEFORE_CHANGE)) {
        before.push(job);
        return before;
    }
    let Some(host) = healthy_host(builder) else { return before };
    let is_managed = builder.inventory.external_etcd.is_none();
    let has_quorum = is_managed.then(|| etcd::healthy_guard(builder, std::slice::from_ref(&host)));
    let change = change::pending(builder);

    builder.stage(STAGE, choose("Backups", "备份"));
    let mut job = builder.job(BEFORE_CHANGE, STAGE, &host);
    job.after(after).after_milestone(Milestone::StoreReady);
    if let Some(has_quorum) = has_quorum {
        job.guard(choose("the cluster has quorum", "集群有 quorum"), has_quorum);
    }
    write_script(&mut job);
    run_before(
        &mut job,
        &change,
        choose("before a member is replaced or a version changes", "在替换成员或变更版本之前"),
    );
    before.push(job.done());
    before
}

/// Adds the job that takes a backup before anything is taken over on the hosts.
pub fn before_adoption(builder: &mut PlanBuilder<'_>, host: &HostName, after: &[JobId]) -> JobId {
    builder.stage(STAGE, choose("Backups", "备份"));
    let mut job = builder.job(BEFORE_CHANGE, STAGE, host);
    job.after(after);
    write_script(&mut job);
    run_before(&mut job, "up --adopt", choose("before anything is adopted", "在接管之前"));
    job.done()
}

/// Writes the script that takes a backup. The host may have none yet, or that of another version.
fn write_script(job: &mut JobBuilder<'_, '_>) {
    match files(job.inventory(), job.host_name()) {
        Ok([script, ..]) => drop(job.file(script)),
        Err(error) => job.defect("backup.template", &error),
    }
}

/// Takes a backup of the data.
fn run(job: &mut JobBuilder<'_, '_>, reason: BackupReason, why: &str) {
    run_script(job, SCRIPT, &format!("take {}", reason.as_str()), why);
}

fn run_before(job: &mut JobBuilder<'_, '_>, change: &str, why: &str) {
    let reason = Reason::Needed(why.to_owned());
    job.call(ResourceId::new("etcd", "backup"), backup_before(change), reason, Risk::None, limits::DATA);
}

/// Takes a backup whose description names this change.
fn backup_before(change: &str) -> Procedure {
    let arguments = format!("take {}", BackupReason::BeforeChange.as_str());
    let mut procedure =
        script_call("backup.take", SCRIPT, &arguments, choose("take and verify a backup", "备份并校验"));
    procedure.args.insert("precedes", change.to_owned());
    procedure
}

fn run_script(job: &mut JobBuilder<'_, '_>, script: &str, arguments: &str, why: &str) {
    let procedure =
        script_call("backup.take", script, arguments, choose("take and verify a backup", "备份并校验"));
    let reason = Reason::Needed(why.to_owned());
    let service = if script == SCRIPT { "etcd" } else { "questdb" };
    job.call(ResourceId::new(service, "backup"), procedure, reason, Risk::None, limits::DATA);
}

/// Runs a script on a host. `arguments` are words of this program and names of backups, which contain no spaces.
fn script_call(name: &'static str, script: &str, arguments: &str, title: &str) -> Procedure {
    let args = [("script", script), ("arguments", arguments), (TITLE, title)];
    Procedure::new(name, include_str!("take.sh"), args.map(|(name, value)| (name, value.to_owned())))
}

/// The hosts that save the data of Kuboard: those of etcd, or of the replicas if kuboard-ha does not manage etcd.
pub fn members(inventory: &Inventory) -> &[HostName] {
    if inventory.external_etcd.is_some() { &inventory.kuboard.hosts } else { &inventory.etcd.hosts }
}

/// Those of them that are set up, or will be with this plan.
fn hosts(builder: &PlanBuilder<'_>) -> Vec<HostName> {
    let is_external = builder.inventory.external_etcd.is_some();
    let service = if is_external { Service::Kuboard } else { Service::Etcd };
    let is_set_up =
        |host: &&HostName| builder.predicted(host).is_some_and(|predicted| service.is_installed(predicted));
    members(builder.inventory).iter().filter(is_set_up).cloned().collect()
}

/// A host that can take a backup now.
fn healthy_host(builder: &PlanBuilder<'_>) -> Option<HostName> {
    if builder.inventory.external_etcd.is_some() {
        let mut hosts = hosts(builder).into_iter();
        return hosts.find(|host| builder.observed.host(host).is_some());
    }
    etcd::healthy_member(builder)
}

fn schedule(
    builder: &mut PlanBuilder<'_>,
    host: &HostName,
    files: [FileWanted; 3],
    identity: &identity::DataIdentity,
) {
    let is_new = !builder.milestone(Milestone::StoreStarting).is_empty();
    let mut job = builder.job(BACKUP_INSTALL_JOB, STAGE, host);
    if is_new {
        // The hosts of a new cluster are idle during its first election.
        job.after_milestone(Milestone::StoreStarting);
    } else {
        job.after_milestone(Milestone::StoreReady);
    }
    let inventory = job.inventory();
    let services = [Service::Kuboard, Service::Questdb, Service::LoadBalancer].into_iter();
    job.secret_copies(services.flat_map(|service| service.hosts(inventory)));
    match inventory.load_balancer.as_ref().and_then(|balancer| balancer.tls.as_ref()) {
        Some(tls) => job.file(FileWanted::new(
            &certificate_copy(inventory),
            0o600,
            Content::text(&tls.certificate_pem),
        )),
        None => job.no_file(
            &certificate_copy(inventory),
            choose("the inventory has no certificate", "清单中没有证书"),
        ),
    };
    if inventory.external_etcd.is_some() {
        job.packages(
            &["curl"],
            choose("needed to read Kuboard's objects from etcd", "用于从 etcd 读取 Kuboard 的对象"),
        );
    }
    install(&mut job, files, [SERVICE, TIMER]);
    identity.record_installation(&mut job);
    let installed = job.done();
    let mut job = builder.job(SCHEDULE_JOB, STAGE, host);
    job.after([&installed]).after_milestone(Milestone::StoreReady);
    start(
        &mut job,
        TIMER,
        &tr!("to take a backup every {} h", "以便每 {} 小时备份一次", inventory.backup.every),
    );
    let scheduled = job.done();

    let mut job = builder.job(BASELINE_JOB, STAGE, host);
    job.after([&scheduled]).after_milestone(Milestone::ReplicaReady);
    identity.record_baseline(&mut job, host);
    job.done();
}

fn unit_file(unit: &str) -> String {
    format!("/etc/systemd/system/{unit}")
}

/// The script and its units.
fn files(inventory: &Inventory, host: &HostName) -> Result<[FileWanted; 3], RenderError> {
    let values = context! {
        programs => etcd::CURRENT,
        port => inventory.etcd.client_port,
        state => manual::state(inventory),
        data_dir => quote(&inventory.etcd.data_dir),
        users => users_prefix(inventory),
        has_kuboard => !inventory.kuboard.hosts.is_empty(),
        host => host.as_str(),
        script => SCRIPT,
        time => time(inventory, host),
        keep => inventory.backup.keep,
        functions => format!("{FUNCTIONS}\n{STORE}\n{BUNDLE}"),
        is_copied => inventory.backup.copy_to.is_some(),
        copy_script => off_site::SCRIPT,
    };
    let script = match &inventory.external_etcd {
        Some(etcd) => objects::script(inventory, etcd, host)?,
        None => render(template!("backup/backup"), &values)?,
    };
    let script = script_file(SCRIPT, script);
    let service = render(units::BACKUP.template, &values)?;
    let timer = render(units::BACKUP_TIMER.template, &values)?;
    Ok([
        script,
        FileWanted::new(&unit_file(SERVICE), 0o644, service),
        FileWanted::new(&unit_file(TIMER), 0o644, timer),
    ])
}

/// When the host takes backups, in the form of systemd: `02,08,14,20:05`. The hosts take turns.
fn time(inventory: &Inventory, host: &HostName) -> String {
    let (hosts, every) = (members(inventory), inventory.backup.every);
    let index = hosts.iter().position(|name| name == host).unwrap_or(0);
    let minutes = 5 + index * every * 60 / hosts.len().max(1);
    let hours: Vec<String> = (minutes / 60..24).step_by(every).map(|hour| format!("{hour:02}")).collect();
    format!("{}:{:02}", hours.join(","), minutes % 60)
}

/// Adds the jobs that end the backups on hosts that lost the role. Call it after etcd has retired its members.
pub fn retire(builder: &mut PlanBuilder<'_>) {
    Belongings::of(Component::Backups, builder.inventory).retire_leaving(builder);
}

/// The unit and the files that go when a host no longer takes backups. Its backups are kept.
pub fn leftovers(inventory: &Inventory) -> (&'static str, Vec<String>) {
    let rows = [Component::Backups, Component::OffSiteCopies].map(|kind| Belongings::of(kind, inventory));
    (TIMER, rows.map(Belongings::all_files).concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::sample::members;

    #[test]
    fn units_are_the_golden_files() {
        let inventory = members(3);
        let files = files(&inventory, &inventory.etcd.hosts[1]).unwrap();
        for (file, name) in files[1..].iter().zip(["backup.service", "backup.timer"]) {
            let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/backup/").to_owned() + name;
            expect_test::expect_file![golden].assert_eq(&file.content.masked());
        }
    }
}
