//! The steps that write the links and the files of a member. They take effect at its next start.

use super::config::{self, InitialState};
use super::install::directory;
use super::tls::Listeners;
use super::{CURRENT, ENV_FILE, PROGRAMS, UNIT_FILE, USER};
use crate::inventory::Inventory;
use crate::language::choose;
use crate::plan::builder::JobBuilder;
use crate::plan::diff::FileWanted;
use crate::resource::{Artifact, Content, HostName};
use crate::services::common::owners::first_start_file;

const FIRST_START: &str = "While this file exists, etcd may start without data.\n";

pub(super) fn links(job: &mut JobBuilder<'_, '_>, artifact: &Artifact) {
    job.link(CURRENT, &directory(artifact));
    for program in PROGRAMS {
        // Only the unit needs its link. The owner of the host may have the tools for another etcd.
        let path = format!("/usr/local/bin/{program}");
        if program == "etcd" || !job.predicted().is_some_and(|predicted| predicted.has_foreign_file(&path)) {
            job.link(&path, &format!("{CURRENT}/{program}"));
        }
    }
}

/// Adds the steps that write the environment file and the unit, and allow or forbid a start without data. The member keeps its schemes.
pub(super) fn files(
    job: &mut JobBuilder<'_, '_>,
    inventory: &Inventory,
    host: &HostName,
    state: InitialState<'_>,
) {
    let listeners = Listeners::kept(inventory, job.facts(), host);
    files_with(job, host, state, listeners);
}

/// The same with these schemes.
pub(super) fn files_with(
    job: &mut JobBuilder<'_, '_>,
    host: &HostName,
    state: InitialState<'_>,
    listeners: Listeners,
) {
    let inventory = job.inventory();
    match (config::env_with(inventory, host, state, listeners), config::member_unit(inventory)) {
        (Ok(env), Ok(unit)) => {
            listeners.record(job);
            let first_start = first_start_file(inventory);
            if state == InitialState::Existing {
                job.no_file(
                    &first_start,
                    choose("the member must not start without its data", "成员不能在没有数据时启动"),
                );
            }
            let owner = format!("root:{USER}");
            job.file(FileWanted { owner, ..FileWanted::new(ENV_FILE, 0o640, env) });
            job.file(FileWanted::new(UNIT_FILE, 0o644, unit));
            // Last, so that a reboot cannot start an empty member with its old settings.
            if state != InitialState::Existing {
                job.file(FileWanted::new(&first_start, 0o600, Content::text(FIRST_START)));
            }
        }
        (Err(error), _) | (_, Err(error)) => job.defect("etcd.template", &error),
    }
}
