//! Inventories with one line as a Chinese input method or a web page produces it.

use std::path::Path;

use crate::inventory::model::EnvValue;
use crate::inventory::{Context, Loaded, Problem, load, masked};

const INVENTORY: &str = "\
cluster: shop
ssh:
  user: root
  port: 22
hosts:
  a1: 10.2.0.1
  a2: { address: 10.2.0.2, interface: eth0 }
  a3: 10.2.0.3
etcd:
  hosts: [a1]
kuboard:
  env:
    TITLE: ops
  hosts:
    - a2
  url: http://kuboard.example.com
  audit: disabled
";

fn edited(number: usize, line: &str) -> String {
    INVENTORY
        .lines()
        .zip(1..)
        .map(|(old, at)| format!("{}\n", if at == number { line } else { old }))
        .collect()
}

fn loaded(text: &str) -> Result<Loaded, Vec<Problem>> {
    load(text, &Context { folder: Path::new("/"), home: None, read: &|_| Err("no such file".to_owned()) })
}

#[test]
fn syntax_error_is_reported_if_its_cause_is_inside_a_secret() {
    for line in ["  password: { env: hunter2 ｝", "  password: [hunter2】"] {
        let problems = loaded(&edited(4, line)).unwrap_err();

        assert_eq!(problems.len(), 1, "{line}: {problems:?}");
        assert!(problems[0].message.starts_with("invalid YAML"), "{line}: {problems:?}");
        assert!(!format!("{problems:?}").contains("hunter2"), "{problems:?}");
    }
}

#[test]
fn character_is_named_and_the_corrected_line_is_valid() {
    for (number, line, name, right) in [
        (3, "  user：root", "full-width colon (U+FF1A)", "  user: root"),
        (4, "  port： 22", "full-width colon", "  port: 22"),
        (2, "ssh：", "full-width colon", "ssh:"),
        (3, "  user:\u{a0}root", "no-break space (U+00A0)", "  user: root"),
        (3, "\u{a0}\u{a0}user: root", "no-break space", "  user: root"),
        (4, "\u{3000}port: 22", "full-width space (U+3000)", "  port: 22"),
        (4, "  port: ２２", "full-width character (U+FF12)", "  port: 22"),
        (6, "  a1: 10。2。0。1", "full-width period", "  a1: 10.2.0.1"),
        (6, "  a1: 10.2.0.1\u{200b}", "invisible character (U+200B)", "  a1: 10.2.0.1"),
        (
            7,
            "  a2: { address: 10.2.0.2，interface: eth0 }",
            "full-width comma",
            "  a2: { address: 10.2.0.2, interface: eth0 }",
        ),
        (7, "  a2: { address：10.2.0.2 }", "full-width colon", "  a2: { address: 10.2.0.2 }"),
        (10, "  hosts: [a1，a2，a3]", "full-width comma (U+FF0C)", "  hosts: [a1, a2, a3]"),
        (10, "  hosts: 【a1】", "full-width bracket", "  hosts: [a1]"),
        (10, "  hosts: [a1】", "full-width bracket", "  hosts: [a1]"),
        (
            13,
            "    TITLE: ops\u{3000}# 管理员",
            "full-width space (U+3000) comes before `#`",
            "    TITLE: ops # 管理员",
        ),
        (13, "    TITLE: 你好，世界\u{3000}# a", "full-width space", "    TITLE: 你好，世界 # a"),
        (13, "    TITLE: “ops，dev”", "curly quote (U+201C)", "    TITLE: \"ops，dev\""),
        (13, "    TITLE: ‘运维’", "curly quote", "    TITLE: '运维'"),
        (13, "    TITLE: ops\u{a0}", "no-break space", "    TITLE: ops"),
        (15, "    -\u{a0}a2", "no-break space", "    - a2"),
        (16, "  url: http：//kuboard.example.com", "full-width colon", "  url: http://kuboard.example.com"),
    ] {
        let problems = loaded(&edited(number, line)).err().unwrap_or_else(|| panic!("{line} is accepted"));
        let own: Vec<&Problem> = problems.iter().filter(|problem| problem.message.contains("(U+")).collect();
        let [problem] = own[..] else { panic!("{line}: {problems:#?}") };
        assert!(problem.message.contains(name), "{line}: {problem:?}");
        assert_eq!((problem.line, problem.hint.clone()), (number, Some(format!("write `{right}`"))));
        assert_eq!(problems.len(), 1, "{line}: {problems:#?}");
        assert!(loaded(&edited(number, right)).is_ok(), "{right}");
    }
}

#[test]
fn chinese_text_keeps_its_punctuation() {
    for (line, value) in [
        ("    TITLE: 注意：生产，“慎用”。 # 说明：无", "注意：生产，“慎用”。"),
        ("    TITLE: a，b\u{3000}c", "a，b\u{3000}c"),
        ("    TITLE: '“ops”\u{3000}# it''s\u{3000}#'", "“ops”\u{3000}# it's\u{3000}#"),
        ("    TITLE: \"\\\"\u{3000}# a\u{a0}\"", "\"\u{3000}# a\u{a0}"),
        ("    TITLE: >-\n      “a\u{3000}# b”", "“a\u{3000}# b”"),
    ] {
        let inventory = loaded(&edited(13, line)).unwrap().inventory;
        assert_eq!(inventory.kuboard.env["TITLE"], EnvValue::Text(value.to_owned()));
    }
}

#[test]
fn other_mistakes_keep_their_message() {
    let text = edited(13, "    TITLE: a，b");
    let unknown = loaded(&text.replace("[a1]", "[a9]")).unwrap_err();
    assert!(unknown.len() == 1 && unknown[0].message.contains("unknown host `a9`"), "{unknown:?}");
    let syntax = loaded(&text.replace("audit: disabled", "audit: a: b")).unwrap_err();
    assert!(syntax.len() == 1 && syntax[0].message.starts_with("invalid YAML"), "{syntax:?}");
}

#[test]
fn passwords_are_not_shown() {
    for line in [
        "  password：poison",
        "  password： poison，x",
        "  password:\u{3000}poison",
        "\u{3000}password: poison",
    ] {
        for number in [3, 4] {
            let text = edited(number, line);
            let problems = loaded(&text).unwrap_err();
            let shown = format!("{problems:?}{}", masked(&text, &problems));
            assert!(!shown.contains("poison"), "{shown}");
        }
    }
}
