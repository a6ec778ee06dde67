//! Decides which machines hold the floating address.

use std::collections::BTreeSet;

use super::endpoint::{ClusterEndpoint, endpoint};
use super::forward::{self, Forwarding, overlap};
use super::machine::{Installation, ListedMachine, group_name};
use super::{mistake, what_init_reads};
use crate::inventory::problem::Problem;
use crate::language::tr;

pub(super) const CONTROL_PLANE: &[&str] =
    &["kube-control-plane", "kube-controlplane", "kube-master", "control-plane", "controlplane", "master"];
/// Machines with a kubelet, which answer on every `NodePort`.
pub(super) const NODES: &[&str] = &[
    "kube-node",
    "kube-worker",
    "worker",
    "node",
    "workers",
    "nodes",
    "k8s-node",
    "k8s-worker",
    "new-node",
    "new-worker",
];
/// Other parts of Kubernetes.
const PARTS: &[&str] = &["etcd", "k8s-cluster", "calico-rr", "rbd-gateway", "rbd-chaos"];
const RAINBOND_GATEWAYS: &[&str] = &["rbd-gateway"];
/// Groups of balancers, in order of preference: if a file of kubeasz has both, `lb` is the one in front of the API.
const BALANCERS: &[&str] = &[
    "lb",
    "ex-lb",
    "lbs",
    "balancer",
    "balancers",
    "loadbalancer",
    "loadbalancers",
    "load-balancer",
    "load-balancers",
    "haproxy",
    "keepalived",
];

/// The balancer of the new inventory.
pub(super) struct Balancing<'m> {
    pub hosts: Vec<&'m ListedMachine>,
    /// Why these hosts.
    pub reason: String,
    pub endpoint: ClusterEndpoint,
    pub forwards: Vec<Forwarding<'m>>,
    /// The groups of the machines outside of Kubernetes that are not used.
    pub left_out: BTreeSet<&'m str>,
}

/// Machines of their own become the balancer. Otherwise, the machines behind the port hold the address themselves.
pub(super) fn choose(installation: &Installation) -> Result<Balancing<'_>, Problem> {
    let control_plane = installation.in_groups(CONTROL_PLANE);
    if control_plane.is_empty() {
        let hint = tr!(
            "{}. List the control plane hosts in a group such as `kube_control_plane` or `master`",
            "{}。请把控制平面的主机列在 `kube_control_plane` 或 `master` 这样的组中",
            what_init_reads()
        );
        return Err(mistake(
            1,
            tr!("the file lists no Kubernetes control plane host", "文件中没有 Kubernetes 控制平面的主机"),
            hint,
        ));
    }
    let gateways = installation.in_groups(RAINBOND_GATEWAYS);
    let behind = if gateways.is_empty() { &control_plane } else { &gateways };
    let kubernetes = [CONTROL_PLANE, NODES, PARTS].concat();
    let is_outside = |machine: &&ListedMachine| {
        !machine.is_in(&kubernetes) && !machine.is_bastion() && machine.name != "localhost"
    };
    let outside: Vec<&ListedMachine> = installation.machines.iter().filter(is_outside).collect();
    // Rainbond's ports are fixed, so either all balancer hosts are gateways or none is.
    let (hosts, reason) = dedicated(installation, &outside)
        .filter(|(hosts, _)| [0, hosts.len()].contains(&overlap(hosts, &gateways)))
        .unwrap_or_else(|| (behind.clone(), "they hold the address themselves".to_owned()));

    let endpoint = endpoint(installation, &[&hosts[..], &control_plane[..]].concat());
    let main = if gateways.is_empty() {
        forward::api(&control_plane, &hosts, endpoint.port.as_ref())?
    } else {
        forward::gateways(&gateways)
    };
    let further = forward::further(installation, &hosts, &main)?;
    let used: BTreeSet<&str> = hosts.iter().map(|host| host.name.as_str()).collect();
    let unused = outside.into_iter().filter(|machine| !used.contains(machine.name.as_str()));
    let left_out = unused.flat_map(|machine| &machine.groups).map(|group| &**group).collect();
    let forwards = std::iter::once(main).chain(further).collect();
    Ok(Balancing { hosts, reason, endpoint, forwards, left_out })
}

/// Adds groups such as `k8s_masters` and `new-master` to the control plane, but not `mysql_master`.
pub(super) fn guess_control_plane(mut installation: Installation) -> Installation {
    for machine in installation.machines.iter_mut().filter(|machine| !machine.is_in(CONTROL_PLANE)) {
        if let Some(group) = machine.groups.iter().find(|group| suggests_control_plane(group)).cloned() {
            installation.guessed_groups.insert(group);
            machine.groups.insert("master".into());
        }
    }
    installation
}

fn suggests_control_plane(group: &str) -> bool {
    const ROLES: &str = "master masters controlplane controlplanes plane planes";
    const OTHERS: &str = "control k8s kube kubernetes k3s rke other others new add additional extra first init join main primary secondary backup node nodes";

    group.split('-').any(|word| is_among(ROLES, word))
        && group.split('-').all(|word| is_among(ROLES, word) || is_among(OTHERS, word))
}

/// Whether `list` has the word, without a number at its end.
fn is_among(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word.trim_end_matches(char::is_numeric))
}

/// The machines that the file intends as the balancer, and why.
fn dedicated<'m>(
    installation: &'m Installation,
    outside: &[&'m ListedMachine],
) -> Option<(Vec<&'m ListedMachine>, String)> {
    for group in BALANCERS {
        let hosts = installation.in_groups(&[group]);
        if !hosts.is_empty() {
            return Some((hosts, format!("the group {group}")));
        }
    }
    let ungrouped: Vec<_> = outside.iter().copied().filter(|machine| machine.groups.is_empty()).collect();
    if !ungrouped.is_empty() {
        let reason = if ungrouped.iter().all(|machine| suggests_balancer(&machine.name)) {
            "the machines outside of Kubernetes"
        } else {
            "CHANGE if these machines have another purpose: they are in no group"
        };
        return Some((ungrouped, reason.to_owned()));
    }
    let is_suggested = |machine: &&ListedMachine| {
        suggests_balancer(&machine.name) || machine.groups.iter().any(|group| suggests_balancer(group))
    };
    let suggested: Vec<_> = outside.iter().copied().filter(is_suggested).collect();
    let reason = "CHANGE if these machines have another purpose: only their names suggest a balancer";
    (!suggested.is_empty()).then(|| (suggested, reason.to_owned()))
}

/// Whether a word of the name means a balancer, as in `k8s-lb01`.
fn suggests_balancer(name: &str) -> bool {
    group_name(name).split(|letter: char| !letter.is_ascii_alphabetic()).any(|word| BALANCERS.contains(&word))
}
