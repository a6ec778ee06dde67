//! Chinese output: when users get it, and what it must not change.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use console::measure_text_width;
use kuboard_ha::plan::goal::Goal;
use kuboard_ha::planner::plan;
use kuboard_ha::status::status;

const PROGRAM: &str = env!("CARGO_BIN_EXE_kuboard-ha");

/// The exit code, and stdout followed by stderr. The locale is Chinese, and the window has 80 columns.
fn output(program: &str, arguments: &[&str], language: &str) -> (i32, String) {
    let mut command = Command::new(program);
    command
        .args(arguments)
        .env("KUBOARD_HA_LANG", language)
        .env("LC_ALL", "zh_CN.UTF-8")
        .env("COLUMNS", "80");
    let output = command.output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn run(line: &str, language: &str) -> (i32, String) {
    output(PROGRAM, &line.split_whitespace().collect::<Vec<_>>(), language)
}

#[test]
fn every_way_to_the_help_gives_chinese() {
    for (line, language, code, words) in [
        ("--help", "zh", 0, "130  被信号中断"),
        ("--lang zh -h", "", 0, "通用选项："),
        ("up --help --lang zh", "", 0, "对全新的主机从不询问"),
        ("help up --lang zh", "", 0, "用法：kuboard-ha up"),
        ("--lang=zh help status", "", 0, "用法：kuboard-ha status"),
        ("", "zh", 2, "命令："),
        ("--lang zh", "", 2, "命令："),
        ("up --yess", "zh", 2, "错误：无法识别参数 '--yess'"),
        ("explain port.takn", "zh", 2, "是不是想写 port.taken？"),
        ("--help --lang en", "zh", 0, "Usage: kuboard-ha"),
        ("--help", "", 0, "Usage: kuboard-ha"),
        ("init --lang fr", "", 2, "[possible values: en, zh]"),
        ("init", "fr", 2, "KUBOARD_HA_LANG names the unknown language fr"),
    ] {
        let (exit, text) = run(line, language);
        assert!(exit == code && text.contains(words), "{line}: {exit}\n{text}");
    }
    assert!(!run("up -h", "zh").1.contains("从不询问"));
}

#[test]
#[ignore = "needs script"]
fn the_locale_counts_only_on_a_terminal() {
    let at_terminal =
        |line: &str| output("script", &["-qec", &format!("'{PROGRAM}' {line}"), "/dev/null"], "").1;
    assert!(at_terminal("init").contains("修改所有标有 CHANGE 的行"));
    assert!(at_terminal("init | cat").contains("Change every line marked CHANGE"));
}

#[test]
fn explain_is_chinese_and_fits_the_window() {
    let (_, text) = run("explain etcd.lost-quorum", "zh");
    assert!(text.contains(kuboard_ha::codes::chinese()["etcd.lost-quorum"].summary), "{text}");
    assert!(text.lines().all(|line| line.starts_with("  ") || measure_text_width(line) <= 80), "{text}");
    assert!(run("explain", "zh").1.lines().all(|line| line.ends_with('。')));
}

/// Reasons are put together from several parts, so only real states show whether the patterns match them.
#[test]
fn reasons_of_damaged_clusters_are_translated_but_not_in_json() {
    const INVENTORY: &str = "tests/inventories/six-hosts.yaml";
    let healthy = world::hosts::World::running(&world::inventory(Path::new(INVENTORY)));
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("facts.json");
    let print =
        |command: &str, language| run(&format!("{command} {INVENTORY} --facts {}", file.display()), language);
    let mut seen = BTreeSet::new();
    for case in world::cases::all().iter().map(|path| world::cases::read(path)) {
        let is_plain = case["inventory"] == "six-hosts.yaml"
            && case["base"] == "running"
            && case.as_object().unwrap().len() == 3;
        let Some(events) = case["events"].as_array().filter(|_| is_plain) else { continue };
        let mut world = healthy.clone();
        for event in events {
            world::events::apply_event(&mut world, event.as_str().unwrap());
        }
        let facts = world.observe();
        let reasons =
            status(&world.inventory, &facts, &plan(&world.inventory, &facts, &Goal::Converge)).reasons;
        let known = seen.len();
        seen.extend(reasons.iter().map(|reason| reason.replace(char::is_numeric, "")));
        if seen.len() > known {
            std::fs::write(&file, serde_json::to_vec(&facts).unwrap()).unwrap();
            let (_, text) = print("status", "zh");
            let has_english = text.lines().any(|line| line.starts_with("  - ") && line.is_ascii());
            assert!(text.starts_with("kuboard 的状态：") && !has_english, "{events:?}\n{text}");
        }
    }
    assert!(seen.len() > 15, "{seen:#?}");
    for command in ["status -o json", "plan -o json", "check -o json"] {
        assert_eq!(print(command, "zh"), print(command, "en"));
    }
    assert_eq!(print("status", ""), print("status", "en"), "the locale must not change a pipe");
}
