//! Why a replica fails to start: Docker, its image, or a service that it cannot connect to.

use super::names::CONTAINER;
use super::{audit_log, docker};
use crate::diagnosis::{Evidence, Reach, plain};
use crate::event::Cause;
use crate::inventory::Inventory;
use crate::inventory::ports::QUESTDB_PORT;
use crate::services::clusters::is_importing;

/// The code for a server that waits for etcd at its start.
pub(crate) const NO_ETCD: &str = "kuboard.no-etcd";
/// What the image's entrypoint prints before it starts the server again. The container keeps running.
const SERVER_ENDED: &str = "启动 kuboard-server 失败";

/// The most certain cause. The texts are from Docker 20.10 to 28 and from the programs in the image.
pub fn cause(inventory: &Inventory, evidence: &Evidence) -> Option<Cause> {
    engine(evidence)
        .or_else(|| image(inventory, evidence))
        .or_else(|| container(evidence))
        .or_else(|| import_file(evidence))
        .or_else(|| crash_loop(evidence))
        .or_else(|| unreachable_services(evidence))
        .or_else(|| no_etcd(evidence))
}

fn engine(evidence: &Evidence) -> Option<Cause> {
    if let Some(line) =
        evidence.line(&["unable to configure the docker daemon", "failed to load daemon config"])
    {
        return Some(Cause::new(
            "docker.setting",
            format!("Docker rejects its configuration: {}.", plain(line)),
            "correct /etc/docker/daemon.json on the host, then check it:\n  dockerd --validate --config-file /etc/docker/daemon.json",
        ));
    }
    if evidence.says(&["cannot connect to the docker daemon"]) {
        return Some(Cause::new(
            "docker.not-running",
            "Docker is not running.",
            "start it on the host and read why it stopped:\n  systemctl start docker; journalctl -u docker.service -n 50 --no-pager",
        ));
    }
    evidence.says(&["no chain/target/match by that name"]).then(missing_rules)
}

/// The cause if Docker's rules were deleted.
pub(crate) fn missing_rules() -> Cause {
    Cause::new(
        "docker.firewall",
        "Docker's firewall rules are missing. Reloading a firewall removes them.",
        "restart Docker, which creates them again:\n  systemctl restart docker",
    )
}

/// Uses only the output of the failed step, because Docker's journal also contains old errors.
fn image(inventory: &Inventory, evidence: &Evidence) -> Option<Cause> {
    let image = &inventory.kuboard.image;
    let registry = registry(image);
    let from_file = "load the image from a file (kuboard.image_archive)";
    if evidence.printed(&["toomanyrequests"]).is_some() {
        return Some(Cause::new(
            "docker.rate-limit",
            format!("{registry} has reached its pull limit for this address."),
            format!("log in to the registry (kuboard.registry), wait some hours, or {from_file}"),
        ));
    }
    let missing = [
        "manifest unknown",
        "name unknown",
        "repository name not known",
        "no such image",
        "manifest for ",
        "the archive holds no image named",
    ];
    if let Some(line) = evidence.printed(&missing) {
        return Some(Cause::new(
            "docker.image-missing",
            format!("The image {image} does not exist: {}.", plain(line)),
            format!("correct kuboard.image in the inventory. To test it on the host:\n  docker pull {image}"),
        ));
    }
    let denied = [
        "no basic auth credentials",
        "unauthorized",
        "pull access denied",
        "daemon: denied",
        "access to the resource is denied",
        "incorrect username or password",
    ];
    if let Some(line) = evidence.printed(&denied) {
        return Some(Cause::new(
            "docker.registry-denied",
            format!("{registry} denies access to {image}: {}.", plain(line)),
            "check the name in kuboard.image, and set kuboard.registry (username, password)",
        ));
    }
    if let Some(line) = evidence.printed(&["x509:", "server gave http response to https client"]) {
        return Some(Cause::new(
            "docker.registry-tls",
            format!("Docker does not trust the certificate of {registry}: {}.", plain(line)),
            format!("put its CA into /etc/docker/certs.d/{registry}/ca.crt on the host, or {from_file}"),
        ));
    }
    let unreachable =
        ["/v2/\": ", "/v2/: ", "tls handshake timeout", "proxyconnect tcp", "unexpected http status: 5"];
    let line = evidence.printed(&unreachable)?;
    // Not temporary: the step that pulls the image has already failed.
    Some(Cause::new(
        "docker.registry-unreachable",
        format!("Docker cannot connect to {registry}: {}.", plain(line)),
        format!("{from_file}, or test the connection on the host:\n  curl -sI https://{registry}/v2/"),
    ))
}

/// The registry of an image, `docker.io` if its name contains none.
fn registry(image: &str) -> &str {
    match image.split_once('/') {
        Some((first, _)) if first.contains(['.', ':']) || first == "localhost" => first,
        _ => "docker.io",
    }
}

fn container(evidence: &Evidence) -> Option<Cause> {
    if evidence.says(&[
        "pthread_create failed",
        "clone3",
        "failed to create thread: resource temporarily unavailable (11)",
    ]) {
        let engine = evidence
            .observed
            .docker
            .known()
            .and_then(Option::as_ref)
            .and_then(|docker| docker.version.clone());
        return Some(match engine.filter(|text| docker::is_too_old(text)) {
            Some(text) => docker::too_old(&text),
            None => Cause::new(
                "docker.seccomp",
                "The host's seccomp is too old: it blocks system calls that the image needs to create threads.",
                "upgrade libseccomp2 to 2.4.4 or later and Docker to 20.10.10 or later, then:\n  systemctl restart docker",
            ),
        });
    }
    let line = evidence.line(&["is already in use by container"])?;
    Some(Cause::new(
        "kuboard.foreign-container",
        format!("Another container already has the name {CONTAINER}: {}.", plain(line)),
        format!(
            "if it is no longer needed, run this on the host, then `kuboard-ha up`:\n  docker stop {CONTAINER} && docker \
             rename {CONTAINER} {CONTAINER}-old"
        ),
    ))
}

/// The cause if the replica keeps ending since it got the import file of new clusters.
fn import_file(evidence: &Evidence) -> Option<Cause> {
    let container = evidence.container.as_ref()?;
    let has_ended = container.restarts > 0 || container.state != "running" && container.status != 0;
    if !is_importing(&evidence.observed) || !has_ended && !server_loops(evidence) {
        return None;
    }
    Some(Cause::new(
        "kubernetes.import-crash",
        "The replica does not start with the import file of its new clusters. It gets a new container without the file.",
        "import these clusters on Kuboard's web page. More about this:\n  kuboard-ha explain kubernetes.import-crash",
    ))
}

fn log(evidence: &Evidence) -> &[String] {
    evidence.container.as_ref().map_or(&[], |container| &container.log)
}

/// One crash is normal if etcd was not ready at the first start.
fn server_loops(evidence: &Evidence) -> bool {
    log(evidence).iter().filter(|line| line.contains(SERVER_ENDED)).count() > 1
}

fn crash_loop(evidence: &Evidence) -> Option<Cause> {
    let panic = log(evidence).iter().rev().find(|line| line.starts_with("panic:"));
    let why = panic.map(|line| format!(" ({})", plain(line))).unwrap_or_default();
    server_loops(evidence).then(|| {
        Cause::new(
            "kuboard.crash-loop",
            format!("Kuboard's server crashes at each start{why}. The container keeps running, and each try leaks memory."),
            format!("read its log, and stop it until you have fixed the cause:\n  docker logs --tail 100 {CONTAINER}; docker stop {CONTAINER}"),
        )
    })
}

/// The login server gives up after 5 s without etcd. The server waits for etcd, and then ends.
fn no_etcd(evidence: &Evidence) -> Option<Cause> {
    let mut last_start = log(evidence).iter().rev().take_while(|line| !line.contains(SERVER_ENDED));
    let line = last_start.find(|line| line.contains("failed to initialize server"))?;
    let message = format!("Kuboard gets no answer from etcd: {}.", plain(line));
    let hint = "see whether etcd is healthy and whether the container reaches it:\n  kuboard-ha status";
    Some(Cause::new(NO_ETCD, message, hint).temporary())
}

/// The cause if a replica does not work and the host shows no reason.
pub(super) fn not_serving() -> Cause {
    Cause::new(
        "kuboard.not-serving",
        "The replica does not serve users, and its host shows no known cause.",
        format!(
            "read its log, remove the container, then run `kuboard-ha up`:\n  docker logs --tail 100 {CONTAINER}; docker rm -f {CONTAINER}"
        ),
    )
}

/// The cause if the host cannot connect to etcd or QuestDB.
fn unreachable_services(evidence: &Evidence) -> Option<Cause> {
    let closed: Vec<_> = evidence.reach.iter().filter(|reached| reached.how != Reach::Open).collect();
    let first = closed.first()?;
    let names: Vec<String> = closed
        .iter()
        .map(|reached| format!("{} ({}:{})", reached.host, reached.address, reached.port))
        .collect();
    let mut hint = format!(
        "on {}, check that the service runs and no firewall blocks TCP port {}",
        first.host, first.port
    );
    if let Some(log) = closed.iter().find(|reached| reached.port == QUESTDB_PORT) {
        hint = format!("{hint}\nif {} stays down, {}", log.host, audit_log::ALTERNATIVES);
    }
    Some(Cause {
        waits_for: closed.iter().map(|reached| reached.host.clone()).collect(),
        ..Cause::new(
            "kuboard.unreachable-neighbour",
            format!("This host cannot connect to {}.", names.join(", ")),
            hint,
        )
        .temporary()
    })
}

#[cfg(test)]
#[path = "causes_tests.rs"]
mod tests;
