//! The way back from an upgrade, below the summary of its run.

use std::time::Duration;

use crate::cli::output::outcome_view::hang;
use crate::cli::output::text::{Canvas, Tone, clean, listed};
use crate::cli::site::Site;
use crate::language::tr;
use crate::plan::goal::Goal;
use crate::run::{Outcome, RunResult};
use crate::services::backup::change::{IMAGE, Upgrade, recent_upgrade};

/// Empty unless a run of this duration has upgraded Kuboard or etcd.
pub(crate) fn undo_upgrade(site: &Site, outcome: &Outcome, duration: Duration, canvas: &Canvas) -> String {
    let mut text = String::new();
    let is_plain_up = site.goal == Goal::Converge && outcome.result == RunResult::Converged;

    if is_plain_up && let Some(upgrade) = recent_upgrade(&outcome.facts, duration.as_secs() + 1) {
        let label = canvas.cell(Some(Tone::Strong), &tr!("undo", "撤销"), 7);
        hang(&mut text, &format!("  {label}  "), &clean(&way_back(site, &upgrade)), None, canvas);
    }
    text
}

fn way_back(site: &Site, upgrade: &Upgrade<'_>) -> String {
    let values: Vec<String> = upgrade.before.iter().map(|(key, old)| format!("`{key}: {old}`")).collect();
    let (values, up) = (listed(&values), site.command("up"));
    let restore = format!("{up} --restore {}", upgrade.backup);

    // An old Kuboard may read the present data. An old etcd must not.
    if upgrade.before.iter().all(|(key, _)| *key == IMAGE) {
        tr!(
            "set {values} again, and run `{up}`. If that version fails, also return to the data from before this run:\n  {restore}",
            "改回 {values}，再执行 `{up}`。如果该版本无法运行，还要回到本次运行之前的数据：\n  {restore}"
        )
    } else {
        tr!(
            "set {values} again, and return to the data from before this run:\n  {restore}",
            "改回 {values}，并回到本次运行之前的数据：\n  {restore}"
        )
    }
}
