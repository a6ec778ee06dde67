//! Rules for the connections that leave a listed host. etcd and QuestDB see only its address, whichever container or user connects.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};

use minijinja::context;
use minijinja::value::Serde;

use super::filter_unit::FilterUnit;
use super::{forward, networks};
use crate::facts::capabilities::Offer;
use crate::facts::model::{FileFact, FileState, Observed};
use crate::facts::requests::{FactRequests, FileRequest, Probe};
use crate::facts::traffic::LocalClient;
use crate::facts::{Facts, HostFacts};
use crate::inventory::{Inventory, Service};
use crate::language::{choose, tr};
use crate::limits;
use crate::plan::builder::{JobBuilder, Milestone, PlanBuilder};
use crate::plan::model::{Action, JobId, Reason, Risk, Severity, Step};
use crate::render::{RenderError, render};
use crate::resource::{Content, HostName, Network, ResourceId};
use crate::services::common::earlier_plans;
use crate::services::common::jobs::{DOCKER_JOB, ETCD_INSTALL_JOB, OUTGOING_JOB};
use crate::services::common::names::{CONTAINER, proxy_network};
use crate::services::common::placement::Placement;
use crate::services::common::units::{DOCKER, ETCD, OUTGOING};
use crate::services::recovery;
use crate::shell::{Procedure, TITLE};
use crate::template;

/// The code of the findings about containers and users that still reach the services.
pub(crate) const OPEN: &str = "etcd.open-on-host";
/// In `/etc`, because Docker must not wait for a late disk.
const SCRIPT: &str = "/etc/kuboard-ha-outgoing.sh";
const FILES: [&str; 2] = [OUTGOING.file, SCRIPT];
const UNIT: FilterUnit = FilterUnit {
    unit: OUTGOING,
    description: "Keeps other containers from etcd and QuestDB",
    before: &[DOCKER.name, "containerd.service", "crio.service", "kubelet.service", ETCD.name],
    script: SCRIPT,
};
const STAGE: &str = "system";
const LOAD: &str = "access.load-outgoing";

/// Who may connect to one port, besides the host itself.
struct Rule {
    service: Service,
    to: SocketAddr,
    admitted: BTreeSet<Network>,
}

/// The rules of a host, whose replica has these networks. Other hosts are admitted in case this one routes for them.
fn rules(inventory: &Inventory, host: &HostName, replica: &BTreeSet<Network>) -> Vec<Rule> {
    let forwarded = forward::lists(inventory);
    let mut rules = Vec::new();
    for service in
        Service::RESTRICTED.into_iter().filter(|service| service.client_hosts(inventory).contains(host))
    {
        let mut admitted = service.named_clients(inventory);
        if inventory.kuboard.hosts.contains(host) {
            admitted.extend(replica);
            // Its own network in any case, because it moves there before these rules change.
            admitted.insert(proxy_network());
        }

        let forwarded = forwarded.iter().filter(|list| list.service == Some(service)).map(|list| list.socket);
        for to in forward::sockets(service, inventory).into_iter().chain(forwarded) {
            let admitted =
                admitted.iter().filter(|network| network.base().is_ipv4() == to.is_ipv4()).copied().collect();
            rules.push(Rule { service, to, admitted });
        }
    }
    rules
}

/// The port on loopback that only root may use: it has no TLS, so that `etcdctl` needs no certificate.
fn loopback_port(inventory: &Inventory, host: &HostName) -> Option<u16> {
    let etcd = &inventory.etcd;
    let is_admitted = etcd.clients.iter().any(|network| network.base().is_loopback());

    (inventory.uses_etcd_proxy() && etcd.hosts.contains(host) && !is_admitted).then_some(etcd.client_port)
}

fn script(rules: &[Rule], loopback_port: Option<u16>) -> Result<Content, RenderError> {
    let family = |rule: &Rule| if rule.to.is_ipv4() { "ip" } else { "ip6" };
    let programs: BTreeSet<String> =
        rules.iter().map(family).chain(["ip"]).map(|family| format!("{family}tables")).collect();
    let rules: Vec<_> = rules
        .iter()
        .map(|rule| serde_json::json!({ "family": family(rule), "address": rule.to.ip(), "port": rule.to.port(), "admitted": rule.admitted }))
        .collect();

    let with_digest = |digest: &str| {
        let values = context! { digest, rules => Serde(&rules), programs => Serde(&programs), loopback_port => loopback_port.unwrap_or(0) };
        render(template!("access/outgoing"), &values)
    };
    with_digest(with_digest("")?.skeleton().short())
}

pub(super) fn requests(inventory: &Inventory, host: &HostName, requests: &mut FactRequests) {
    requests.files.extend(FILES.map(|path| (path.to_owned(), FileRequest::default())));
    requests.units.insert(OUTGOING.name.to_owned(), Vec::new());
    let rules = rules(inventory, host, &BTreeSet::new());
    if rules.is_empty() {
        return;
    }

    let ports: BTreeSet<String> = rules.iter().map(|rule| format!("dport = :{}", rule.to.port())).collect();
    let key = script(&rules, loopback_port(inventory, host)).map(|script| script.key(&[].into()).to_string());
    let args = [
        ("script", SCRIPT.to_owned()),
        ("key", key.unwrap_or_default()),
        ("ports", Vec::from_iter(ports).join(" or ")),
        ("container", CONTAINER.to_owned()),
    ];
    let procedure = Procedure::new("access.outgoing", include_str!("outgoing.sh"), args);
    requests.probes.push(Probe { procedure, limit: Some(limits::PROBE), parse: read });
}

fn read(output: &str, facts: &mut HostFacts) {
    facts.capabilities.network.filters_outgoing = output.starts_with("loaded");
    facts.capabilities.network.local_clients = output.lines().filter_map(client).collect();
}

fn client(line: &str) -> Option<LocalClient> {
    let mut words = line.splitn(3, ' ');
    let from: SocketAddr = words.next()?.parse().ok()?;
    let to: SocketAddr = words.next()?.parse().ok()?;

    Some(LocalClient {
        from: from.ip().to_canonical(),
        to: (to.ip().to_canonical(), to.port()).into(),
        who: words.next()?.to_owned(),
    })
}

/// The containers and users on a host that are connected now, and that its rules will not admit.
pub(crate) fn foreign_clients<'f>(
    inventory: &Inventory,
    facts: &'f Facts,
    host: &HostName,
) -> Vec<(Service, &'f LocalClient)> {
    let Some(observed) = facts.host(host).filter(|observed| !earlier_plans::lacks_outgoing_filter(observed))
    else {
        return Vec::new();
    };
    if observed.capabilities.network.local_clients.is_empty() {
        return Vec::new();
    }

    let mut rules = rules(inventory, host, &networks::container_networks(inventory, observed));
    rules.extend(loopback_port(inventory, host).map(|port| Rule {
        service: Service::Etcd,
        to: (Ipv4Addr::LOCALHOST, port).into(),
        admitted: [].into(),
    }));

    let refusing = |client: &LocalClient| {
        rules.iter().find(|rule| {
            rule.to == client.to && !rule.admitted.iter().any(|network| network.contains(&client.from.into()))
        })
    };
    observed
        .capabilities
        .network
        .local_clients
        .iter()
        .filter_map(|client| Some((refusing(client)?.service, client)))
        .collect()
}

/// Whether the rules on a host drop the packets of the replica that it will get, because they were written for a host without one.
pub(crate) fn stops_replica(inventory: &Inventory, facts: &Facts, host: &HostName) -> bool {
    if !inventory.kuboard.hosts.contains(host) {
        return false;
    }
    let Some(observed) = facts.host(host) else { return false };
    let Some(script) = observed.own_text(SCRIPT) else { return false };

    // Before and after its move from the default bridge, a host with a replica admits the network of the proxy.
    let is_ipv4 = inventory.address(host).is_ipv4();
    let has_rules_for_replica = if is_ipv4 {
        script.contains(&format!("saddr {} accept", proxy_network()))
    } else {
        let networks = networks::container_networks(inventory, observed);
        let mut own = networks.iter().filter(|network| network.base().is_ipv6());
        own.all(|network| script.contains(&format!("saddr {network} accept")))
    };
    !has_rules_for_replica
}

/// The job that a new replica on `host` must wait for, if the rules there would stop it.
pub(crate) fn before_replica(builder: &PlanBuilder<'_>, host: &HostName) -> Option<JobId> {
    stops_replica(builder.inventory, builder.observed, host).then(|| JobId::new(OUTGOING_JOB, host))
}

/// Adds a job for each host. Call it after the replicas are planned.
pub(super) fn plan(builder: &mut PlanBuilder<'_>) {
    let (inventory, facts) = (builder.inventory, builder.observed);
    let leaving = Placement::of(inventory, facts).leaving(Service::Kuboard);
    for host in inventory.hosts.keys() {
        let Some(observed) =
            facts.host(host).filter(|observed| !earlier_plans::lacks_outgoing_filter(observed))
        else {
            continue;
        };
        let is_awaited = before_replica(builder, host).is_some();
        let mut job = builder.job(OUTGOING_JOB, STAGE, host);
        // The hosts of a new cluster are idle during its first election.
        job.after_milestone(Milestone::StoreStarting);
        if observed.docker.known() == Some(&None) {
            // The rules may need iptables, which is installed with Docker.
            job.after([&JobId::new(DOCKER_JOB, host)]);
        }
        if loopback_port(inventory, host).is_some() {
            // The rule needs etcd's user. A change of TLS makes etcd ready only after the replicas.
            if is_awaited {
                job.after([&JobId::new(ETCD_INSTALL_JOB, host)]);
            } else {
                job.after_milestone(Milestone::StoreReady);
            }
        }
        let cuts_off_replica = networks::is_on_default_bridge(observed) || leaving.contains(&host);
        if !is_awaited && (cuts_off_replica || observed.has_written(SCRIPT)) {
            job.after_milestone(Milestone::ReplicaReady).after_milestone(Milestone::Retired);
        }

        let risk =
            if foreign_clients(inventory, facts, host).is_empty() { Risk::None } else { Risk::Replace };
        if let Err(error) = configure(&mut job, observed, risk) {
            job.defect("access.template", &error);
        }
        job.done();
    }
}

fn configure(job: &mut JobBuilder<'_, '_>, observed: &HostFacts, risk: Risk) -> Result<(), RenderError> {
    let inventory = job.inventory();
    let rules = rules(
        inventory,
        job.host_name(),
        &networks::admitted(inventory, job.predicted().unwrap_or(observed)),
    );
    let loopback_port = loopback_port(inventory, job.host_name());
    if rules.is_empty() {
        remove(job);
        return Ok(());
    }
    if belongs_to_other_cluster(inventory, observed) {
        let message = choose(
            "Containers on this host can reach etcd or QuestDB, because the rules against that belong to another cluster here.",
            "这台主机上的容器能访问 etcd 或 QuestDB，因为这里的拦截规则属于另一个集群。",
        );
        job.find(
            Severity::Warning,
            OPEN,
            message.to_owned(),
            tr!(
                "give each cluster its own hosts, or set etcd.tls: all",
                "让每个集群使用各自的主机，或者设置 etcd.tls: all"
            ),
        );
        return Ok(());
    }

    let script = script(&rules, loopback_port)?;
    provide_filter(job, observed, observed.own_text(SCRIPT) != Some(&script.masked()));
    recovery::write(job, SCRIPT, script);
    let is_rewritten = recovery::write(job, OUTGOING.file, UNIT.content(observed)?);
    job.enabled(OUTGOING.name);
    job.reloaded_units(OUTGOING.name);
    UNIT.restart_if_outdated(job, is_rewritten);

    if !job.predicted().is_some_and(|predicted| {
        predicted.capabilities.network.filters_outgoing && predicted.runs(OUTGOING.name)
    }) {
        let args = [
            ("unit", OUTGOING.name.to_owned()),
            (TITLE, tr!("keep other containers from etcd and QuestDB", "阻止其他容器访问 etcd 和 QuestDB")),
        ];
        let load = Procedure::new(
            LOAD,
            r#"systemctl reload-or-restart "$unit" || fail "$(journalctl -q -n 5 -o cat -u "$unit")""#,
            args,
        );
        let reason = Reason::Needed(tr!(
            "after NAT, they have the address of this host",
            "经过 NAT 后，它们使用这台主机的地址"
        ));
        job.call(ResourceId::new("unit", OUTGOING.name), load, reason, risk, limits::QUICK);
    }
    Ok(())
}

/// Every host with NAT has iptables or nftables, but firewalld deletes the rules of iptables at each reload. Only a run that changes the
/// rules asks for the package, because that takes seconds.
fn provide_filter(job: &mut JobBuilder<'_, '_>, observed: &HostFacts, rules_change: bool) {
    let (inventory, host) = (job.inventory(), job.host_name());
    let has_iptables = observed.has_package("iptables") || inventory.kuboard.hosts.contains(host);
    let is_open = loopback_port(inventory, host).is_some() && !has_iptables;
    let has_firewalld = observed.system.firewall.as_deref() == Some("firewalld");
    if observed.has_package("nftables") || !(is_open || has_firewalld) {
        return;
    }

    if rules_change
        && matches!(observed.offer("nftables"), Offer::Version(_) | Offer::Unknown | Offer::Unanswered)
    {
        job.packages(
            &["nftables"],
            choose(
                "for the rules that keep others from etcd and QuestDB",
                "用于阻止他人访问 etcd 和 QuestDB 的规则",
            ),
        );
    } else if is_open {
        let message = choose(
            "Every user of this host can reach etcd without a certificate, because it has neither nftables nor iptables.",
            "这台主机既没有 nftables 也没有 iptables，所以它的每个用户都能不用证书访问 etcd。",
        );
        let hint = tr!(
            "install one of them:\n  {}",
            "请安装其中之一：\n  {}",
            observed.system.install_command("nftables")
        );
        job.find(Severity::Warning, OPEN, message.to_owned(), hint);
    }
}

fn belongs_to_other_cluster(inventory: &Inventory, observed: &HostFacts) -> bool {
    let is_free = matches!(
        observed.files.get(SCRIPT),
        None | Some(Observed::Known(
            None | Some(FileFact { state: FileState::Ours { intact: true, .. }, .. })
        ))
    );
    !is_free && observed.clusters.iter().any(|cluster| *cluster != inventory.cluster)
}

fn remove(job: &mut JobBuilder<'_, '_>) {
    let why = choose("neither etcd nor QuestDB admits this host", "etcd 和 QuestDB 都不接受这台主机");
    job.no_unit(OUTGOING.name, OUTGOING.file, why);
    for path in FILES {
        job.no_file(path, why);
    }
}

/// Applies the effects of a step.
pub(crate) fn effects(step: &Step, host: &HostName, facts: &mut Facts) {
    let Some(observed) = facts.host_mut(host) else { return };
    match &step.action {
        Action::Call(call) if call.name == LOAD => {
            observed.capabilities.network.filters_outgoing = true;
            observed.capabilities.network.local_clients.clear();
            UNIT.mark_loaded(observed);
        }
        Action::WriteFile { path, .. } if path == SCRIPT => {
            observed.capabilities.network.filters_outgoing = false;
        }
        _ => {}
    }
}
