//! The last screen before a confirmation: what is replaced or lost, and whether users can log in meanwhile.

use crate::cli::output::down_view::consequence;
use crate::cli::output::outcome_view::hang;
use crate::cli::output::plan_view::{restarts, service_in_sentence};
use crate::cli::output::text::{Canvas, Tone, clean_line, names};
use crate::codes::Treatment;
use crate::facts::Facts;
use crate::inventory::Inventory;
use crate::language::{spaced, tr};
use crate::plan::goal::Goal;
use crate::plan::model::{Action, Plan, Planning, Reason, Risk};
use crate::plan::title::step_title;
use crate::resource::HostName;
use crate::services::health::{Logins, logins};

/// The height of a small terminal.
const ROWS: usize = 24;

/// The text that ends with the question. It has at most 24 lines.
pub fn question(
    inventory: &Inventory,
    goal: &Goal,
    facts: &Facts,
    planning: &Planning,
    canvas: &Canvas,
) -> String {
    let mut ending = match goal.down() {
        Some(extent) => canvas.wrapped(&consequence(&inventory.cluster, extent)),
        None => restarts(&planning.plan).map(|sentence| canvas.wrapped(&sentence)).unwrap_or_default(),
    };
    if let Some(logins) = logins(inventory, goal, facts, planning) {
        let tone = if logins == Logins::Work { Tone::Good } else { Tone::Bad };
        ending += &canvas.wrapped(&canvas.paint(tone, sentence(logins, planning)));
    }
    ending += &tr!("Continue? [y/N] ", "是否继续？[y/N] ");

    // `down` has a step for each unit and file, and its sentence covers them.
    let steps = if goal.down().is_some() { Vec::new() } else { losses(&planning.plan, canvas) };
    let warnings = warnings(planning, canvas);
    let room = ROWS.saturating_sub(ending.lines().count() + 1);
    let warnings = fitted(&warnings, room.saturating_sub(steps.concat().lines().count().min(room / 3)));
    let mut text = fitted(&steps, room - warnings.lines().count()) + &warnings;
    if text.is_empty() && goal.down().is_none() {
        text = canvas.wrapped(&no_losses(planning));
    }
    format!("\n{text}{ending}")
}

fn no_losses(planning: &Planning) -> String {
    if planning.is_first_part {
        tr!(
            "This first part replaces nothing. If a later part does, you will be asked again.",
            "第一部分不会替换任何内容。如果后面的部分需要替换，会再次询问。"
        )
    } else {
        tr!("Nothing will be replaced or lost.", "不会替换或丢失任何内容。")
    }
}

fn sentence(logins: Logins, planning: &Planning) -> String {
    match logins {
        Logins::Work if planning.is_first_part => {
            tr!("Users can still log in during this first part.", "执行第一部分期间用户可以登录。")
        }
        Logins::Work => tr!("Users can still log in during this run.", "执行期间用户可以登录。"),
        Logins::Pause(service) => tr!(
            "Logins will fail while {} restarts.",
            "重启{}期间用户无法登录。",
            spaced(&service_in_sentence(service))
        ),
        Logins::Stop => {
            tr!("Logins will fail until this run has finished.", "本次运行结束之前用户无法登录。")
        }
        Logins::Fail => {
            tr!(
                "Logins will fail until this run has finished the repair.",
                "本次运行完成修复之前，用户无法登录。"
            )
        }
        Logins::End => tr!("Users will no longer be able to log in.", "此后用户无法登录。"),
    }
}

/// One paragraph for each step that replaces or removes something, with all hosts that have it.
fn losses(plan: &Plan, canvas: &Canvas) -> Vec<String> {
    let mut all: Vec<(String, Vec<&HostName>)> = Vec::new();
    for (job, step) in plan.steps().filter(|(_, step)| step.risk == Risk::Replace) {
        let what = clean_line(&match (&step.action, &step.reason) {
            // Such a record stands for a decision, which its reason names.
            (Action::Record { .. }, reason) => reason.to_string(),
            (_, Reason::Missing) => step_title(step),
            (_, reason) => tr!("{} ({reason})", "{}（{reason}）", step_title(step)),
        });
        match all.iter_mut().find(|(known, _)| *known == what) {
            Some((_, hosts)) if hosts.contains(&&job.host) => {}
            Some((_, hosts)) => hosts.push(&job.host),
            None => all.push((what, vec![&job.host])),
        }
    }
    let paragraph = |(what, hosts): (String, Vec<&HostName>)| {
        marked(&tr!("{}: {what}", "{}：{what}", names(hosts)), canvas)
    };
    all.into_iter().map(paragraph).collect()
}

fn warnings(planning: &Planning, canvas: &Canvas) -> Vec<String> {
    let of_code = |code| planning.findings.iter().filter(move |finding| finding.code == code);
    // An urgent repair also has the findings about the changes that wait.
    let repeated = if planning.only_repairs() { Treatment::OfRestore } else { Treatment::Decisive };
    let mut paragraphs: Vec<String> = repeated
        .codes()
        .flat_map(of_code)
        .map(|finding| canvas.wrapped(&clean_line(&finding.message)))
        .collect();
    paragraphs.dedup();
    paragraphs
}

fn marked(paragraph: &str, canvas: &Canvas) -> String {
    let mut text = String::new();
    hang(&mut text, "! ", paragraph, Some(Tone::Bad), canvas);
    text
}

/// The first paragraphs that fit into `rows`, and the number of the others.
fn fitted(paragraphs: &[String], rows: usize) -> String {
    let mut text = paragraphs.concat();
    let mut shown = paragraphs.len();
    while shown > 0 && text.lines().count() > rows {
        shown -= 1;
        let more = paragraphs.len() - shown;
        text = paragraphs[..shown].concat()
            + &tr!("  and {more} more, see above\n", "  另有 {more} 项，见上文\n");
    }
    text
}
