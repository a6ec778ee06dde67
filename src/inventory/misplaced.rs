//! Hints for keys that exist, but stand in the wrong place.

use std::sync::LazyLock;

use serde_json::Value;

use crate::inventory::SCHEMA;
use crate::inventory::problem::Report;
use crate::inventory::read::{listed, shown};
use crate::inventory::tree::{MapEntry, Shape};
use crate::language::{choose, tr};

static ROOT: LazyLock<Value> = LazyLock::new(|| serde_json::from_str(SCHEMA).unwrap_or_default());

/// For a key that a mapping has twice.
pub(super) fn repeated(first: &MapEntry, again: &MapEntry) -> String {
    let line = first.key_place.line;
    if let (Shape::Map(earlier), Shape::Map(later)) = (&first.value.shape, &again.value.shape) {
        // A key without a value may be the second half of a password that contains a comma.
        let is_new = |entry: &&MapEntry| {
            !matches!(entry.value.shape, Shape::Null) && earlier.iter().all(|known| known.key != entry.key)
        };
        let keys: Vec<String> =
            later.iter().take(20).filter(is_new).map(|entry| format!("`{}`", shown(&entry.key))).collect();
        if !keys.is_empty() {
            return tr!(
                "move {} into the section on line {line}",
                "请把 {} 移到第 {line} 行的同名部分中",
                keys.join(choose(", ", "、"))
            );
        }
    }
    tr!("it is already on line {line}; remove one of them", "第 {line} 行已有这个键，请删除其中一个")
}

/// Whether a top-level section has this key. The keys of `hosts` and `clusters` are names, so any key that is not a top-level one fits.
pub(super) fn belongs_to(section: &str, key: &str) -> bool {
    match keys_at(section) {
        Some(keys) => keys.get(key).is_some(),
        None => keys_at("").is_some_and(|top| top.get(section).is_some() && top.get(key).is_none()),
    }
}

/// Says where a key belongs that the mapping at `path` does not know.
pub(super) fn place_of(key: &str, path: &str, report: &Report) -> Option<String> {
    let has = |section: &str, key: &str| keys_at(section).is_some_and(|keys| keys.get(key).is_some());
    if path == "kuboard" && ["version", "tag"].contains(&key) {
        return Some(tr!(
            "the version is set by the image tag: write `image: eipwork/kuboard:VERSION`",
            "版本就是镜像的标签：请写 `image: eipwork/kuboard:VERSION`"
        ));
    }
    if let Some((section, rest)) = key.split_once('.') {
        let parent = [path, ""].into_iter().find(|parent| has(parent, section))?;
        let nested: String = key
            .split('.')
            .enumerate()
            .map(|(depth, name)| format!("\n{}{name}:", "  ".repeat(depth + 1)))
            .collect();
        return Some(
            inside(rest, format!("{parent}/{section}").trim_start_matches('/'), report) + &nested + " …",
        );
    }
    if !path.is_empty() && has("", key) && !report.is_set(key) {
        return Some(tr!(
            "`{key}` is a top-level key, so remove the indentation",
            "`{key}` 是顶层的键，请去掉缩进"
        ));
    }

    let sections = keys_at("")?.as_object()?.keys();
    let homes: Vec<&String> = sections.filter(|section| *section != path && has(section, key)).collect();
    match homes[..] {
        [home] => Some(inside(key, home, report)),
        [_, _, ..] if path.is_empty() => {
            Some(tr!("indent it below {}", "请把它缩进到 {} 之下", listed(&homes)))
        }
        _ => None,
    }
}

fn inside(key: &str, path: &str, report: &Report) -> String {
    let line = report.line(path).map(|line| tr!(" on line {line}", "第 {line} 行的")).unwrap_or_default();
    tr!("write `{key}` inside `{}`{line}", "请把 `{key}` 写在{line} `{}` 之下", path.replace('/', "."))
}

/// The schema's keys of the section at `path`.
fn keys_at(path: &str) -> Option<&'static Value> {
    path.split_terminator('/').try_fold(&ROOT["properties"], |keys, name| {
        let section = keys.get(name)?;
        let shared =
            section["$ref"].as_str().and_then(|pointer| ROOT.pointer(pointer.trim_start_matches('#')));
        shared.unwrap_or(section).get("properties")
    })
}
