//! Docker on a Kuboard host: installed, new enough, running, and with the image.

use std::time::Duration;

use crate::catalog::outdated_docker;
use crate::event::Cause;
use crate::facts::model::{Active, Docker, Observed};
use crate::inventory::model::{Kuboard, Packages};
use crate::inventory::release::image_artifact;
use crate::plan::builder::{JobBuilder, PlanBuilder};
use crate::plan::model::{Action, Finding, ImageSource, JobId, Reason, Risk, Severity, UnitChange};
use crate::resource::{Arch, HostName, ResourceId, Sha256Digest};
use crate::services::kuboard::names::{CONTAINER, DOCKER_PACKAGE, DOCKER_UNIT, SERVED};
use crate::services::kuboard::plan::STAGE;
use crate::shell::Procedure;

/// Older versions block system calls of the image's programs (`pthread_create failed`, moby#42680).
const MIN_VERSION: (u32, u32, u32) = (20, 10, 10);
const START: Duration = Duration::from_mins(2);
const IMAGE: Duration = Duration::from_mins(30);

/// The numbers of a version such as `20.10.24+dfsg1`.
fn version(text: &str) -> Option<(u32, u32, u32)> {
    let plain = text.split(['+', '-', '~']).next()?;
    let mut numbers = plain.split('.').map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next().flatten().unwrap_or(0), numbers.next().flatten().unwrap_or(0)))
}

/// The cause for a Docker that is older than 20.10.10.
pub(super) fn too_old(text: &str) -> Cause {
    Cause::new(
        "docker.too-old",
        format!("Docker {text} is too old. Kuboard's image needs 20.10.10 or later."),
        "upgrade Docker on the host (docs.docker.com/engine/install), then run `kuboard-ha up`",
    )
}

/// Whether this version of Docker is too old for the image.
pub(super) fn is_too_old(text: &str) -> bool {
    version(text).is_some_and(|version| version < MIN_VERSION)
}

/// Whether Docker on `host` can run the replica; if not, adds a finding.
pub fn check(builder: &mut PlanBuilder<'_>, host: &HostName) -> bool {
    let Some(observed) = builder.observed.host(host) else { return false };
    let found = match &observed.docker {
        Observed::Unknown(why) => {
            let message = format!("Cannot read the state of Docker: {why}.");
            Some((Severity::Unknown, "docker.unseen", message, "check: systemctl status docker".to_owned()))
        }
        Observed::Known(None) if builder.inventory.kuboard.docker == Packages::Present => Some((
            Severity::Blocked,
            "docker.missing",
            "Docker is not installed, and kuboard.docker: present forbids installing it.".to_owned(),
            "set kuboard.docker: install, or install Docker 20.10.10 or later on the host".to_owned(),
        )),
        Observed::Known(None) => outdated_docker(&observed.system.os, &observed.system.os_version).map(|version| {
            let message = format!(
                "This distribution's Docker {version} is too old. Kuboard's image needs 20.10.10 or later."
            );
            let hint = "install a newer Docker on the host: docs.docker.com/engine/install";
            (Severity::Blocked, "docker.too-old", message, hint.to_owned())
        }),
        Observed::Known(Some(Docker { version: None, .. })) => {
            let unit = observed.units.get(DOCKER_UNIT).and_then(Option::as_ref);
            match unit.map(|unit| unit.active) {
                Some(Active::Active) => Some((
                    Severity::Unknown,
                    "docker.silent",
                    "docker.service is active, but Docker does not answer.".to_owned(),
                    "read its log on the host:\n  journalctl -u docker.service -n 50 --no-pager".to_owned(),
                )),
                None => Some((
                    Severity::Blocked,
                    "docker.no-service",
                    "The host has a docker command but no docker.service, so containers would not start at boot."
                        .to_owned(),
                    "install Docker Engine on the host: docs.docker.com/engine/install".to_owned(),
                )),
                Some(_) => None,
            }
        }
        Observed::Known(Some(Docker { version: Some(text), .. })) => match version(text) {
            Some(version) if version < MIN_VERSION => {
                builder.find(Finding::of(Some(host), Severity::Blocked, too_old(text)));
                return false;
            }
            _ => None,
        },
    };
    let Some((severity, code, message, hint)) = found else { return true };
    builder.find(Finding::on(host, severity, code, message).hint(hint));
    false
}

/// Adds the job that installs, enables and starts Docker.
pub fn engine(builder: &mut PlanBuilder<'_>, host: &HostName) -> JobId {
    let mut job = builder.installation("kuboard.docker", STAGE, host);
    if job.host().is_some_and(|host| host.docker == Observed::Known(None)) {
        job.packages(&[DOCKER_PACKAGE], "Kuboard runs in a container");
    }
    let running = job.host().and_then(|host| host.docker.known()?.as_ref()?.version.as_ref()).is_some();
    let unit = job.host().and_then(|host| host.units.get(DOCKER_UNIT)).and_then(Option::as_ref);
    // If Docker runs without this unit, the user starts it in another way.
    if !(running && unit.is_none()) {
        job.enabled(DOCKER_UNIT);
    }
    if !running {
        let reason = Reason::Needed("Kuboard runs in a container".to_owned());
        job.unit(DOCKER_UNIT, UnitChange::Start, &[], reason, Risk::None, START);
    }
    job.done()
}

/// Adds the job that pulls or loads the image, before any replica is changed.
pub fn image(builder: &mut PlanBuilder<'_>, host: &HostName, before: &[JobId]) -> JobId {
    let inventory = builder.inventory;
    let image = &inventory.kuboard.image;
    let docker_was_stopped = was_stopped(builder, host);
    let served = builder.observed.host(host).is_some_and(|observed| observed.manifest.contains_key(SERVED));
    let digest =
        digest_in_use(builder, builder.observed.host(host).and_then(|observed| observed.system.arch));
    let mut job = builder.installation("kuboard.image", STAGE, host);
    job.after(before);
    let here = job
        .host()
        .and_then(|host| host.docker.known()?.as_ref())
        .is_some_and(|docker| docker.images.contains_key(image));
    if here {
        return job.done();
    }
    if docker_was_stopped {
        guard(&mut job);
    }
    let arch = job.host().and_then(|host| host.system.arch);
    let archive = arch.and_then(|arch| image_artifact(&inventory.kuboard, arch));
    let source = match archive {
        Some(Ok(artifact)) => {
            job.stage_artifact(&artifact);
            ImageSource::Load { artifact }
        }
        Some(Err(error)) => {
            let message = format!("{error}. kuboard-ha does not load an image that it cannot verify.");
            job.find(Severity::Blocked, "kuboard.no-digest", message, error.hint);
            return job.done();
        }
        None => ImageSource::Pull {
            username: inventory.kuboard.registry.as_ref().map(|registry| registry.username.clone()),
            digest,
        },
    };
    let action = Action::Image { image: image.clone(), source };
    let reason = if served && docker_was_stopped { unknown_state() } else { Reason::Missing };
    job.step(ResourceId::new("image", image), action, reason, Risk::None, IMAGE);
    job.done()
}

/// The registry's digest of the image that replicas with this architecture run. A tag may move, and all replicas must run the same
/// image.
pub fn digest_in_use(builder: &PlanBuilder<'_>, arch: Option<Arch>) -> Option<Sha256Digest> {
    let Kuboard { image, hosts, .. } = &*builder.inventory.kuboard;
    let mut serving = hosts.iter().filter_map(|host| builder.observed.host(host)).filter(|observed| {
        observed.manifest.contains_key(SERVED) && observed.system.arch == arch && !image.contains('@')
    });
    serving.find_map(|observed| observed.docker.known()?.as_ref()?.digests.get(image).cloned())
}

/// Whether Docker was stopped or missing during the observation, so that its containers and images are unknown.
pub fn was_stopped(builder: &PlanBuilder<'_>, host: &HostName) -> bool {
    let docker = builder.observed.host(host).and_then(|observed| observed.docker.known()?.as_ref());
    docker.is_none_or(|docker| docker.version.is_none())
}

/// Why a plan creates things that may exist already; its guard checks them first.
pub fn unknown_state() -> Reason {
    Reason::Needed("unknown while Docker is stopped".to_owned())
}

/// Adds a precondition to a job that was planned while Docker was stopped: what the plan assumed must be true.
pub fn guard(job: &mut JobBuilder<'_, '_>) {
    let test =
        Procedure::new("kuboard.engine", include_str!("engine.sh"), [("container", CONTAINER.to_owned())]);
    job.guard("Docker 20.10.10 or later runs and has no container named kuboard", test);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        assert!(version("20.10.5+dfsg1").unwrap() < MIN_VERSION);
        assert!(version("20.10.24+dfsg1").unwrap() > MIN_VERSION);
        assert!(version("18.09.0").unwrap() < MIN_VERSION);
        assert!(version("1.13.1").unwrap() < MIN_VERSION);
        assert!(version("27.3.1").unwrap() > MIN_VERSION);
        assert!(version("28.0.0-rc.1").unwrap() > MIN_VERSION);
        assert_eq!(version("nonsense"), None);
    }
}
