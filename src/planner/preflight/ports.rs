//! Ports that another process already uses.

use crate::codes::PORT_TAKEN;
use crate::diagnosis::port::{taken_with_key, unknown_process, way_around};
use crate::facts::model::{HostFacts, Listener};
use crate::inventory::ports::Port;
use crate::language::tr;
use crate::plan::model::{Finding, Severity};
use crate::profile::overlap;
use crate::resource::HostName;

use super::ownership::Placed;

/// The container of a replica.
const CONTAINER: &str = "kuboard";

pub(super) fn find(host: &HostName, services: &[Placed], observed: &HostFacts, findings: &mut Vec<Finding>) {
    let ports =
        services.iter().flat_map(|placed| placed.profile.ports.iter().map(move |port| (placed, port)));
    for (placed, port) in ports {
        let finding =
            container(host, observed, port).or_else(|| foreign_listener(host, placed, observed, port));
        if let Some(finding) = finding
            && !findings.contains(&finding)
        {
            findings.push(finding);
        }
    }
}

fn foreign_listener(host: &HostName, placed: &Placed, observed: &HostFacts, port: &Port) -> Option<Finding> {
    let taken = observed.listeners.iter().find(|listener| {
        listener.port == port.number
            && overlap(listener.ip, port.address)
            && !placed.owns(observed, listener.process.as_deref())
            && !is_replica(observed, listener)
    })?;

    let by = taken.process.as_deref().unwrap_or(unknown_process());
    let cause = taken_with_key(
        port.setting().as_deref(),
        port.number,
        &taken.ip.to_string(),
        by,
        placed.profile.title,
    );
    Some(Finding::of(Some(host), Severity::Blocked, cause))
}

/// A finding about a container that uses the port. A container with the name of a replica has its own
/// finding.
fn container(host: &HostName, observed: &HostFacts, port: &Port) -> Option<Finding> {
    let docker = observed.docker.known()?.as_ref()?;
    let found = docker.published.iter().find(|found| {
        found.port == port.number && overlap(found.ip, port.address) && found.container != CONTAINER
    })?;
    let name = &found.container;
    let message = tr!(
        "Port {} on {} is already used by the container {name} (image {}), but {} needs it.",
        "{1} 上的端口 {0} 已被容器 {name}（镜像 {2}）占用，而 {3} 需要它。",
        port.number,
        found.ip,
        found.image,
        port.service.title()
    );
    Some(
        Finding::on(host, Severity::Blocked, PORT_TAKEN, message).hint(way_around(port.setting().as_deref())),
    )
}

/// Whether Docker uses the port for a container with the name of a replica. Kuboard's own findings say who
/// created it.
fn is_replica(observed: &HostFacts, listener: &Listener) -> bool {
    let docker = observed.docker.known().and_then(Option::as_ref);
    docker.is_some_and(|docker| {
        docker.published.iter().any(|found| {
            found.container == CONTAINER && found.port == listener.port && overlap(found.ip, listener.ip)
        })
    })
}
