//! Kuboard's part of `down`: stops the replica for good, and removes its container, its images and the Docker from the archive.

use super::docker_archive::{self, CLIENT, CONTAINERD_UNIT, HOME, STAMP, UNIT_FILE};
use super::names::{CONTAINER, DOCKER_UNIT, ENV_FILE};
use super::replica::STOP;
use crate::facts::manifest::{DOCKER_ROOT, file_entry};
use crate::facts::model::{ContainerFact, Docker, HostFacts, Observed};
use crate::facts::requests::FactRequests;
use crate::inventory::{Inventory, Service};
use crate::language::{choose, tr};
use crate::limits;
use crate::plan::builder::JobBuilder;
use crate::plan::model::{Action, Reason, Risk, UnitChange};
use crate::resource::ResourceId;
use crate::services::common::owners::is_taken;
use crate::services::etcd_proxy;
use crate::shell::{Procedure, TITLE};

const REMOVE: &str = "kuboard.remove";
const REMOVE_DOCKER: &str = "kuboard.remove-docker";

/// Adds Docker and the replica's container to what is observed.
pub(crate) fn docker_requests(inventory: &Inventory, requests: &mut FactRequests) {
    docker_archive::requests(inventory, requests);
    requests.docker.get_or_insert_default().containers.insert(CONTAINER.to_owned());
}

fn engine(observed: &HostFacts) -> Option<&Docker> {
    observed.docker.known()?.as_ref().filter(|docker| docker.version.is_some())
}

fn replica(observed: &HostFacts) -> Option<&ContainerFact> {
    engine(observed)?.containers.get(CONTAINER).filter(|container| container.config.is_some())
}

/// Whether the host has Docker, and a replica was set up there.
fn is_set_up(observed: &HostFacts) -> bool {
    observed.docker != Observed::Known(None)
        && (Service::Kuboard.is_installed(observed) || replica(observed).is_some())
}

/// Only a running Docker can change its containers.
fn start_docker(job: &mut JobBuilder<'_, '_>) {
    let is_stopped = |observed: &HostFacts| {
        engine(observed).is_none() && matches!(observed.units.get(DOCKER_UNIT), Some(Some(_)))
    };
    if job.predicted().is_some_and(is_stopped) {
        let reason = Reason::Needed(tr!(
            "a later start of Docker would restart the replica",
            "否则它下次启动时也会启动副本"
        ));
        job.unit(DOCKER_UNIT, UnitChange::Start, &[], reason, Risk::None, limits::READY);
    }
}

/// Adds the step that stops the replica, so that Docker does not start it again. `was_stopped` says that an earlier run did it.
pub(crate) fn shut_down(job: &mut JobBuilder<'_, '_>, was_stopped: bool) {
    let Some(predicted) = job.predicted().filter(|predicted| is_set_up(predicted)) else { return };
    let may_exist = replica(predicted).is_some() || engine(predicted).is_none();
    if !(replica(predicted).is_some_and(|container| container.running) || may_exist && !was_stopped) {
        return;
    }
    start_docker(job);
    let args = [("container", CONTAINER.to_owned()), (TITLE, tr!("stop the replica", "停止副本"))];
    let procedure = Procedure::new(STOP, include_str!("shut_down.sh"), args);
    let reason = Reason::Needed(tr!("it writes to etcd and QuestDB", "它会写入 etcd 和 QuestDB"));
    job.call(ResourceId::new("container", CONTAINER), procedure, reason, Risk::Replace, limits::READY);
}

/// Adds the steps that remove the container, its network and the images that kuboard-ha has pulled or loaded. `was_removed` says that an
/// earlier run did it.
pub(crate) fn uninstall(job: &mut JobBuilder<'_, '_>, was_removed: bool) {
    let Some(predicted) = job.predicted() else { return };
    let has_files = Service::Kuboard.is_installed(predicted);
    // A host that has lost the role still has the image.
    let may_have_image = engine(predicted).is_some() && !was_removed;
    if is_set_up(predicted) || may_have_image || removes_docker(job) {
        start_docker(job);
        let args = [
            ("container", CONTAINER.to_owned()),
            ("network", etcd_proxy::NETWORK.to_owned()),
            ("bridge", etcd_proxy::BRIDGE.to_owned()),
            (TITLE, tr!("remove the replica and its image", "删除副本及其镜像")),
        ];
        let procedure = Procedure::new(REMOVE, include_str!("remove.sh"), args);
        job.call(ResourceId::new("container", CONTAINER), procedure, reason(), Risk::Replace, limits::READY);
    }
    if has_files {
        let remove = Action::Remove { path: ENV_FILE.to_owned() };
        job.step(ResourceId::new("file", ENV_FILE), remove, reason(), Risk::Replace, limits::READY);
    }
}

fn reason() -> Reason {
    Reason::Needed(tr!("kuboard-ha installed it", "它是 kuboard-ha 安装的"))
}

/// Whether the Docker from the archive stays, because other containers use it.
pub(crate) fn keeps_docker(observed: &HostFacts) -> bool {
    !observed.leftovers.containers.is_empty()
}

fn removes_docker(job: &JobBuilder<'_, '_>) -> bool {
    let Some(observed) = job.observed().host(job.host_name()) else { return false };
    !is_taken(observed, UNIT_FILE)
        && observed.own_text(UNIT_FILE).is_some()
        && observed.docker != Observed::Known(None)
        && !keeps_docker(observed)
}

/// Whether a file or directory belongs to the Docker from the archive.
pub(crate) fn is_part_of_docker(path: &str) -> bool {
    STAMP.contains(&path) || path.starts_with(HOME)
}

/// Adds the step that stops the Docker from the archive. Its other files are deleted like those of every service.
pub(crate) fn uninstall_docker(job: &mut JobBuilder<'_, '_>) {
    if !removes_docker(job) {
        return;
    }
    let is_unused =
        Procedure::new("kuboard.no-containers", r#"found=$(docker ps -aq) && [ -z "$found" ]"#, []);
    job.guard(choose("Docker has no other containers", "Docker 没有其他容器"), is_unused);
    let root = job.predicted().and_then(|predicted| predicted.manifest.get(DOCKER_ROOT));
    let data = root
        .map(|root| {
            tr!(
                ", and its files in {root} unless you have images or volumes",
                "；如果你没有镜像或数据卷，也删除它在 {root} 中的文件"
            )
        })
        .unwrap_or_default();
    let args = [
        ("units", format!("{DOCKER_UNIT} {CONTAINERD_UNIT}")),
        ("unit_file", UNIT_FILE.to_owned()),
        ("forwarding_file", super::docker::forwarding_file()),
        ("client", CLIENT.to_owned()),
        ("entry", DOCKER_ROOT.to_owned()),
        (
            TITLE,
            tr!("remove the Docker that kuboard-ha installed{data}", "删除 kuboard-ha 安装的 Docker{data}"),
        ),
    ];
    let procedure = Procedure::new(REMOVE_DOCKER, include_str!("remove_docker.sh"), args);
    job.call(ResourceId::new("unit", DOCKER_UNIT), procedure, reason(), Risk::Replace, limits::READY);
}

pub(super) fn effects(call: &Procedure, observed: &mut HostFacts) {
    match (call.name, &mut observed.docker) {
        (REMOVE, Observed::Known(Some(docker))) => {
            docker.containers.retain(|_, container| container.config.is_none());
            docker.published.retain(|port| port.container != CONTAINER);
            observed.capabilities.kuboard.replica = None;
            docker.images.clear();
            docker.digests.clear();
            observed.addresses.retain(|address| address.interface != etcd_proxy::BRIDGE);
        }
        (REMOVE_DOCKER, docker) => {
            *docker = Observed::Known(None);
            observed.units.extend([DOCKER_UNIT, CONTAINERD_UNIT].map(|unit| (unit.to_owned(), None)));
            observed.files.insert(UNIT_FILE.to_owned(), Observed::Known(None));
            observed.manifest.remove(&file_entry(UNIT_FILE));
            observed.manifest.remove(DOCKER_ROOT);
            observed.links.insert(CLIENT.to_owned(), None);
        }
        _ => {}
    }
}
