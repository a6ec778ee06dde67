//! The choice of the language, and that all texts have a translation.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;

use super::catalogue::placeholder;
use super::help::HelpPage;
use super::*;
use crate::cli::output::text::{Canvas, columns};
use crate::cli::program;

fn has_chinese(text: &str) -> bool {
    text.contains(|letter| ('\u{4e00}'..='\u{9fff}').contains(&letter))
}

fn files(folder: impl AsRef<Path>) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files(path) } else { vec![path] }).collect()
}

/// The code of all files in the folder, without tests and comments.
fn sources(folder: &str) -> Vec<(PathBuf, String)> {
    let continued = Regex::new(r"\\\n\s*").unwrap();
    let code = |path: &Path| {
        let text = fs::read_to_string(path).unwrap();
        let lines = text.split("#[cfg(test)]\nmod tests {").next().unwrap().lines();
        let lines: Vec<&str> = lines.filter(|line| !line.trim_start().starts_with("//")).collect();
        continued.replace_all(&lines.join("\n"), "").into_owned()
    };
    let is_code = |path: &PathBuf| {
        let name = path.to_string_lossy();
        path.extension().is_some_and(|ending| ending == "rs")
            && !name.contains("tests")
            && !name.contains("sample")
    };
    files(folder).into_iter().filter(is_code).map(|path| (path.clone(), code(&path))).collect()
}

const LITERAL: &str = r#""((?:[^"\\\n]|\\.)*)""#;

/// The parts of the string literals in the folder that no pattern of the catalogue has. Parts with fewer than three words do not count.
fn untranslated(
    folder: &str,
    is_printed: impl Fn(&Path, &str) -> bool,
    catalogue: &Catalogue,
) -> Vec<String> {
    let (literal, border) = (Regex::new(LITERAL).unwrap(), Regex::new(r"\{[^}]*\}|\\n|\. ").unwrap());
    let mut missing = Vec::new();
    for (path, code) in sources(folder) {
        for found in literal.captures_iter(&code).filter(|found| is_printed(&path, &found[1])) {
            let parts = border.split(&found[1]).map(|part| part.trim_matches([' ', '.', '#']));
            let parts = parts.filter(|part| part.split(' ').count() >= 3);
            let unknown =
                parts.filter(|part| !catalogue.entries().any(|(pattern, _)| pattern.contains(part)));
            missing.extend(unknown.map(|part| format!("{}: {part}", path.display())));
        }
    }
    missing
}

#[test]
fn the_option_wins_over_the_variable_and_the_variable_over_the_locale() {
    use Language::{Chinese, English};
    for (arguments, variables, is_terminal, expected) in [
        ("up", "", true, Some(English)),
        ("up --lang zh", "", false, Some(Chinese)),
        ("--lang=ZH-cn up", "", false, Some(Chinese)),
        ("up --lang en", "KUBOARD_HA_LANG=xx LANG=zh_CN.UTF-8", true, Some(English)),
        ("exec -- prog --lang zh", "", true, Some(English)),
        ("up", "KUBOARD_HA_LANG=zh", false, Some(Chinese)),
        ("up", "KUBOARD_HA_LANG=en LANG=zh_CN.UTF-8", true, Some(English)),
        ("up", "KUBOARD_HA_LANG=fr", true, None),
        ("up", "KUBOARD_HA_LANG= LC_ALL= LANG=zh_CN.utf8", true, Some(Chinese)),
        ("up", "LANG=zh_CN.UTF-8", false, Some(English)),
        ("up", "LANG=zh_CN.GBK", true, Some(English)),
        ("up", "LC_ALL=C LC_MESSAGES=zh_CN.UTF-8", true, Some(English)),
        ("up", "LC_MESSAGES=zh_SG.UTF-8 LANG=en_US.UTF-8", true, Some(Chinese)),
    ] {
        let words: Vec<OsString> = arguments.split(' ').map(OsString::from).collect();
        let variable = |name: &str| {
            variables.split(' ').find_map(|pair| Some(pair.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
        };
        assert_eq!(Language::choose(&words, variable, is_terminal).ok(), expected, "{variables} {arguments}");
    }
}

#[test]
fn all_commands_and_options_are_translated_and_fit_80_columns() {
    Language::Chinese.select();
    let mut program = program();
    program.build();
    let mut commands: Vec<clap::Command> = program.get_subcommands().cloned().collect();
    commands.push(program);
    let canvas = Canvas { width: 80, ..Canvas::PLAIN };
    let mut missing = BTreeSet::new();
    for command in &mut commands {
        for is_long in [false, true] {
            let page = HelpPage::new(is_long, &canvas).render(command);
            missing.extend(page.missing);
            assert!(page.text.lines().all(|line| columns(line) <= 80), "{}", page.text);
        }
    }
    assert!(missing.is_empty(), "src/cli/language/help.txt lacks {missing:#?}");
}

#[test]
fn every_pattern_has_a_translation_and_none_hides_another() {
    let names = |mut text: &'static str| {
        let mut names = BTreeSet::new();
        while let Some((_, name, after)) = placeholder(text) {
            names.insert(name);
            text = after;
        }
        names
    };
    let hole = Regex::new(r"\{(\w+)…?\}").unwrap();
    for catalogue in [HELP, COMMENTS] {
        for (pattern, chinese) in catalogue.entries() {
            assert!(
                !has_chinese(pattern) && (has_chinese(chinese) || chinese.contains(['、', '；', '：'])),
                "{pattern}"
            );
            assert_eq!(names(pattern), names(chinese), "{pattern}");
            let example = |text| hole.replace_all(text, "<$1>").into_owned();
            assert_eq!(catalogue.translate(&example(pattern)), Some(example(chinese)), "{pattern}");
        }
    }
}

#[test]
fn every_text_of_a_view_has_chinese() {
    let pair = Regex::new(&format!(r"\btr!\(\s*{LITERAL},\s*{LITERAL}")).unwrap();
    let mut number = 0;
    for (path, code) in sources("src") {
        for found in pair.captures_iter(&code) {
            number += 1;
            assert!(!has_chinese(&found[1]) && !found[2].is_ascii(), "{}: {}", path.display(), &found[0]);
        }
    }
    assert!(number > 100, "{number}");
}

#[test]
fn all_comments_of_init_are_translated_and_the_settings_stay() {
    let is_advice = |_: &Path, text: &str| text.contains("CHANGE") || text.starts_with("Run `");
    let mut missing = untranslated("src/inventory/import", is_advice, &COMMENTS);
    let is_comment = |path: &Path, text: &str| {
        path.ends_with("inventory.rs")
            && !text.starts_with([' ', '\\'])
            && !text.starts_with("kuboard-ha ")
            && !text.contains("  #")
    };
    missing.extend(untranslated("src/services/goals/moving", is_comment, &COMMENTS));

    Language::Chinese.select();
    let cases = files("tests/import_cases")
        .into_iter()
        .filter(|path| path.to_string_lossy().ends_with(".inventory.yaml"));
    let mut inventories: Vec<String> = cases.map(|path| fs::read_to_string(path).unwrap()).collect();
    assert!(inventories.len() > 5);
    inventories.push(crate::cli::command::starter::starter());
    inventories.push("a: \"x \\\"  # the name\"  # the name\n".to_owned());
    let english_words = Regex::new(r"\b[a-z]+ [a-z]+\b").unwrap();
    let code = Regex::new(r"`[^`]*`").unwrap();
    for english in inventories {
        let chinese = with_comments(&english);
        let value = |text: &str| serde_saphyr::from_str::<serde_json::Value>(text).unwrap();
        assert_eq!(value(&chinese), value(&english));
        assert_eq!(chinese.matches("CHANGE").count(), english.matches("CHANGE").count(), "{chinese}");
        let comments = chinese
            .lines()
            .filter_map(|line| Some(code.replace_all(line, "").rsplit_once("# ")?.1.to_owned()));
        missing.extend(comments.filter(|comment| english_words.is_match(comment)));
    }
    assert!(missing.is_empty(), "src/cli/language/comments.txt lacks {missing:#?}");
}

#[test]
fn an_english_plan_is_translated_for_the_terminal() {
    use crate::language::in_chinese;
    use crate::plan::title::step_title;

    let inventory = crate::inventory::sample::manual();
    let facts = crate::status::sample::well(&inventory);
    let replan = || crate::planner::plan(&inventory, &facts, &crate::plan::goal::Goal::Converge);
    let (english, chinese) = (replan(), in_chinese(replan));

    let translated = super::planning::translate(&english, replan);

    assert!(!english.plan.is_empty() && !english.findings.is_empty());
    assert_eq!(translated.planning.findings, chinese.findings);
    for ((_, step), (_, expected)) in english.plan.steps().zip(chinese.plan.steps()) {
        assert_eq!(translated.titles[&step_title(step)], in_chinese(|| step_title(expected)));
    }
}

#[test]
fn a_number_stays_on_the_line_of_its_unit() {
    Language::Chinese.select();
    for width in 10..30 {
        let lines =
            crate::cli::output::text::wrap("磁盘延迟超过 10 ms，涉及 3 台主机（2/3 个成员）。", width);
        assert!(lines.iter().all(|line| !line.ends_with(char::is_numeric)), "{lines:?}");
    }
}
