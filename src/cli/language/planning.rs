//! Translates an English plan for a Chinese terminal, by planning the same facts in both languages and pairing the texts.

use std::collections::BTreeMap;

use crate::language::{in_chinese, in_english};
use crate::plan::model::{Plan, Planning, Step};
use crate::plan::title::step_title;

/// A plan that is only shown, never applied.
pub(crate) struct TranslatedPlanning {
    pub planning: Planning,
    /// The Chinese title of each step, by its English title.
    pub titles: BTreeMap<String, String>,
}

/// Translates each finding, stage and step of `original` that `replan` also returns. The others stay English.
pub(crate) fn translate(original: &Planning, replan: impl Fn() -> Planning) -> TranslatedPlanning {
    let (english, chinese) = (in_english(&replan), in_chinese(&replan));
    let mut planning = original.clone();

    // Findings are sorted by code and host before their text, so the two lists pair up.
    for finding in &mut planning.findings {
        let pair = english.findings.iter().zip(&chinese.findings).find(|(known, _)| *known == finding);
        if let Some((_, translated)) = pair.filter(|(known, translated)| known.code == translated.code) {
            finding.clone_from(translated);
        }
    }

    for stage in &mut planning.plan.stages {
        if let Some(translated) = chinese.plan.stages.iter().find(|known| known.id == stage.id) {
            stage.title.clone_from(&translated.title);
        }
    }

    let titles = translate_steps(&mut planning.plan, &english.plan, &chinese.plan);
    TranslatedPlanning { planning, titles }
}

fn translate_steps(plan: &mut Plan, english: &Plan, chinese: &Plan) -> BTreeMap<String, String> {
    let mut by_text = BTreeMap::new();
    for ((job, step), (_, translated)) in english.steps().zip(chinese.steps()) {
        if step.resource == translated.resource {
            by_text.insert((job.id.clone(), english_text(step)), translated);
        }
    }

    let mut titles = BTreeMap::new();
    for job in &mut plan.jobs {
        for step in &mut job.steps {
            let (title, reason) = english_text(step);
            if let Some(translated) = by_text.get(&(job.id.clone(), (title.clone(), reason))) {
                step.action.clone_from(&translated.action);
                step.reason.clone_from(&translated.reason);
            }
            titles.insert(title, in_chinese(|| step_title(step)));
        }
    }
    titles
}

/// The title and the reason.
fn english_text(step: &Step) -> (String, String) {
    in_english(|| (step_title(step), step.reason.to_string()))
}
