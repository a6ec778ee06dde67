//! The end of `up` for people: what works, or what failed, and the next command.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use crate::cli::output::findings_view::findings_view;
use crate::cli::output::next_installer::next_installer;
use crate::cli::output::outcome_event::{NOT_CONFIRMED, hints};
use crate::cli::output::text::{
    Canvas, Tone, clean, clean_line, columns, count, hosts_match, names, new_evidence, wrap,
};
use crate::cli::site::Site;
use crate::facts::Facts;
use crate::inventory::model::EnvValue;
use crate::plan::manual;
use crate::plan::model::Finding;
use crate::plan::title::step_title;
use crate::resource::HostName;
use crate::run::apply::FailedStep;
use crate::run::{Outcome, RunResult, losses};
use crate::secret::SecretId;
use crate::services::backup::undo;
use crate::services::kuboard::login_type;

/// The most remaining steps that are listed.
const REMAINING_STEPS: usize = 10;

/// The summary, ending with a line end. `duration` is the time of the whole run, such as `41 s`.
pub fn outcome_view(site: &Site, outcome: &Outcome, duration: &str, canvas: &Canvas) -> String {
    let cluster = canvas.paint(Tone::Strong, &site.inventory.cluster);
    let changes = match outcome.changed {
        0 => "nothing was changed".to_owned(),
        1 => "1 change was made".to_owned(),
        changes => format!("{changes} changes were made"),
    };
    match outcome.result {
        RunResult::Unchanged => {
            let hosts = hosts_match(site.inventory.hosts.len() - outcome.facts.without.len());
            format!(
                "{}, {hosts}\n{}",
                canvas.paint(Tone::Good, "nothing changed"),
                left_out(site, outcome, canvas)
            )
        }
        RunResult::Converged => {
            let services = services(site, &outcome.facts.without);
            let changes = count(outcome.changed, "change");
            let up = canvas.paint(Tone::Good, "up");
            let mut text =
                canvas.wrapped(&format!("{cluster} is {up}: {services} ({changes} in {duration})"));
            text += &left_out(site, outcome, canvas);
            text.push('\n');
            text += &next_steps(site, &outcome.facts, canvas);
            text
        }
        RunResult::Blocked => {
            let blocks = |finding: &&Finding| finding.blocks();
            let findings: Vec<Finding> = outcome.planning.findings.iter().filter(blocks).cloned().collect();
            let blocked = canvas.paint(Tone::Bad, "blocked");
            format!("{}{cluster}: {blocked}; {changes}\n", findings_view(&findings, canvas))
        }
        RunResult::Declined => {
            let mut text = format!("{cluster}: {NOT_CONFIRMED}; {changes}\n");
            for loss in losses(&outcome.planning.plan) {
                hang(&mut text, "  ", &clean_line(&loss), None, canvas);
            }
            text + &hint_lines(site, outcome, &[], canvas)
        }
        RunResult::Interrupted => {
            let interrupted = canvas.paint(Tone::Warn, "interrupted");
            let next = site.continues(outcome);
            canvas.wrapped(&format!("{cluster}: {interrupted}; {changes}, no step is half done\n{next}"))
        }
        RunResult::Failed => {
            let failed = canvas.paint(Tone::Bad, format!("{} failed", count(outcome.failed.len(), "step")));
            format!("{cluster}: {failed}; {changes}\n{}", failures(site, outcome, canvas))
        }
        RunResult::NotConverged => {
            let rounds = count(outcome.rounds as usize, "round");
            let differs = canvas.paint(Tone::Bad, "still differs from the inventory");
            let mut text = canvas.wrapped(&format!("{cluster} {differs} after {rounds}; {changes}"));
            for (job, step) in outcome.planning.plan.steps().take(REMAINING_STEPS) {
                let line = format!("{}: {} ({})", job.host, step_title(step), step.reason);
                hang(&mut text, "  ", &clean_line(&line), None, canvas);
            }
            for reason in &outcome.replan_reasons {
                hang(&mut text, "  ", &clean_line(&reason.to_string()), None, canvas);
            }
            text + &hint_lines(site, outcome, &[], canvas)
        }
    }
}

/// Each failed step with its evidence, cause and hint. Steps that only waited for another failed host come last.
fn failures(site: &Site, outcome: &Outcome, canvas: &Canvas) -> String {
    let mut text = String::new();
    let all = &outcome.failed;
    let (consequences, origins): (Vec<_>, Vec<_>) =
        all.iter().partition(|failure| is_consequence(failure, all));
    let mut printed: Vec<&str> = Vec::new();
    for failure in origins.into_iter().chain(consequences) {
        let headline =
            format!("{}: {}: {}", failure.host, clean_line(&failure.title), clean_line(&failure.error));
        hang(&mut text, "  ", &headline, None, canvas);
        let is_origin = !is_consequence(failure, all);
        if is_origin {
            for line in new_evidence(&failure.error, &failure.evidence) {
                hang(&mut text, "    | ", &clean_line(line), Some(Tone::Dim), canvas);
            }
        }
        let Some(cause) = &failure.cause else { continue };
        let message = format!("{} [{}]", clean_line(&cause.message), cause.code);
        hang(&mut text, "    cause: ", &message, None, canvas);
        if is_origin && !printed.contains(&cause.hint.as_str()) {
            hang(&mut text, "    hint: ", &clean(cause.hint.trim()), Some(Tone::Good), canvas);
        }
        printed.push(&cause.hint);
    }
    text += &hint_lines(site, outcome, &printed, canvas);
    text + &canvas.wrapped(&format!("when the cause is fixed, {}", site.continues(outcome)))
}

/// Whether a step only waited for another failed host.
fn is_consequence(failure: &FailedStep, all: &[FailedStep]) -> bool {
    let waits_for = failure.cause.iter().flat_map(|cause| &cause.waits_for);
    waits_for
        .into_iter()
        .any(|host| all.iter().any(|other| other.host == *host && !std::ptr::eq(other, failure)))
}

/// The hints of the outcome, except those that are already `printed`.
fn hint_lines(site: &Site, outcome: &Outcome, printed: &[&str], canvas: &Canvas) -> String {
    let mut text = String::new();
    for hint in hints(site, outcome).iter().filter(|hint| !printed.contains(&hint.as_str())) {
        hang(&mut text, "hint: ", &clean(hint.trim()), Some(Tone::Good), canvas);
    }
    text
}

/// Adds a paragraph after a mark, which takes the tone. Further lines are indented below the first one.
pub fn hang(text: &mut String, mark: &str, paragraph: &str, tone: Option<Tone>, canvas: &Canvas) {
    let margin = " ".repeat(columns(mark));
    let lines = wrap(paragraph, canvas.width.saturating_sub(columns(mark)));
    for (number, line) in lines.iter().enumerate() {
        let mark = if number == 0 || mark.contains('|') { mark } else { &margin };
        let (mark, line) = match tone {
            Some(Tone::Dim) => (canvas.paint(Tone::Dim, mark), canvas.paint(Tone::Dim, line)),
            Some(tone) => (canvas.paint(tone, mark), line.clone()),
            None => (mark.to_owned(), line.clone()),
        };
        let _ = writeln!(text, "{mark}{line}");
    }
}

/// A line about hosts that were left out; empty without any.
fn left_out(site: &Site, outcome: &Outcome, canvas: &Canvas) -> String {
    match &outcome.facts.without {
        hosts if hosts.is_empty() => String::new(),
        hosts => {
            let line = format!("left out: {}. Run `{}` when back", names(hosts), site.command("up"));
            canvas.wrapped(&canvas.paint(Tone::Warn, line))
        }
    }
}

/// `2 of 3 etcd members, QuestDB, 2 Kuboard replicas behind 10.99.16.20`, without the hosts that were left out.
fn services(site: &Site, without: &BTreeSet<HostName>) -> String {
    let inventory = &site.inventory;
    let present =
        |hosts: &[HostName], what: &str| match hosts.iter().filter(|host| without.contains(host)).count() {
            0 => count(hosts.len(), what),
            missing => format!("{} of {}", hosts.len() - missing, count(hosts.len(), what)),
        };
    let mut parts = Vec::new();
    if inventory.etcd.is_present() {
        parts.push(present(&inventory.etcd.hosts, "etcd member"));
    }
    if inventory.questdb.as_ref().is_some_and(|questdb| !without.contains(&questdb.host)) {
        parts.push("QuestDB".to_owned());
    }
    if inventory.kuboard.is_present() {
        let replicas = present(&inventory.kuboard.hosts, "Kuboard replica");
        parts.push(match &inventory.load_balancer {
            Some(balancer) => format!("{replicas} behind {}", balancer.address),
            None => replicas,
        });
    } else if let Some(balancer) = &inventory.load_balancer {
        parts.push(format!("{} on {}", balancer.address, present(&balancer.hosts, "load balancer")));
    }
    parts.join(", ")
}

fn next_steps(site: &Site, facts: &Facts, canvas: &Canvas) -> String {
    let mut text = String::new();
    let installers = next_installer(&site.inventory, facts);
    let wide = installers.iter().map(|(name, _)| columns(name)).max().unwrap_or(0).max(7);
    let mut row = |label: &str, value: &str| {
        let label = canvas.cell(Some(Tone::Strong), label, wide);
        hang(&mut text, &format!("  {label}  "), value, None, canvas);
    };
    if site.inventory.kuboard.is_present() {
        row("open", &site.inventory.kuboard.url);
        row("sign in", &sign_in(site, &facts.without));
    }
    for (installer, line) in &installers {
        row(installer, line);
    }
    if let Some(backup) = site.goal.restore().and_then(|request| undo(&site.inventory, facts, &request.id)) {
        let command = format!("{} --restore {}", site.command("up"), backup.name);
        row("undo", &format!("to return to the replaced data ({}):\n  {command}", backup.content()));
    }
    row("next", &site.command("status"));
    text
}

/// How the administrator signs in.
fn sign_in(site: &Site, without: &BTreeSet<HostName>) -> String {
    let inventory = &site.inventory;
    let variable = |name: &str| match inventory.kuboard.env.get(name) {
        Some(EnvValue::Text(text)) => Some(text.as_str()),
        _ => None,
    };
    let user = variable("KUBOARD_ROOT_USER").unwrap_or("admin");
    let kind = login_type(inventory);
    if kind != "default" {
        return format!("as {user}, with the password of the {kind} login");
    }
    if site.goal.restore().is_some() {
        return format!("as {user}, with the password from the restored data");
    }
    if inventory.kuboard.admin_password.is_some() {
        return format!("as {user}, with the first password from your inventory");
    }
    let Some(host) = inventory.kuboard.hosts.iter().find(|host| !without.contains(host)) else {
        return format!("as {user}; the first password is on the hosts that were left out");
    };
    let path = format!("{}/secrets/{}", manual::state(inventory), SecretId::ADMIN_PASSWORD);
    format!("as {user}. To read the first password, run as root on {host}:\n  cat {path}")
}

#[cfg(test)]
mod tests;
