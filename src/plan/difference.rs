//! Says in a few words how a file of ours differs from the wanted one.

use std::collections::BTreeMap;
use std::path::Path;

use crate::event::day;
use crate::facts::chain::{chain_expiry, only_certificates};
use crate::facts::{FileFact, HostFacts};
use crate::language::tr;
use crate::plan::diff::FileWanted;
use crate::plan::model::Reason;
use crate::secret::mask;

/// The reason to write our file again, if there is one.
pub(super) fn difference(
    host: &HostFacts,
    observed: &FileFact,
    same: bool,
    intact: bool,
    wanted: &FileWanted,
) -> Option<Reason> {
    if !same || !intact {
        let old = observed.text.as_ref().or(host.certificates.get(&wanted.path));
        let (old, new) = (old.map_or("", String::as_str), wanted.content.masked());
        // The variables of a script are no settings, and mean nothing to the user.
        let is_script = new.starts_with("#!") || Path::new(&wanted.path).extension() == Some("sh".as_ref());
        let changes = match changed_certificate(old, &new) {
            Some(change) => change,
            None if is_script => tr!("its content changed", "内容有变化"),
            None => changed_lines(old, &new),
        };

        return Some(Reason::Differs(if same {
            tr!(
                "changed by hand since kuboard-ha wrote it: {changes}",
                "kuboard-ha 写入后被手工修改过：{changes}"
            )
        } else {
            changes
        }));
    }

    changed_access((observed.mode, &observed.owner), (wanted.mode, &wanted.owner))
}

/// The reason to change the mode or the owner of a path, if there is one.
pub(super) fn changed_access(
    (old_mode, old_owner): (u32, &str),
    (mode, owner): (u32, &str),
) -> Option<Reason> {
    if old_mode != mode {
        return Some(Reason::Differs(tr!(
            "mode {old_mode:04o} -> {mode:04o}",
            "权限 {old_mode:04o} -> {mode:04o}"
        )));
    }
    (old_owner != owner)
        .then(|| Reason::Differs(tr!("owner {old_owner} -> {owner}", "属主 {old_owner} -> {owner}")))
}

/// The difference in a few words, if the new text has certificates.
fn changed_certificate(old: &str, new: &str) -> Option<String> {
    let after = day(chain_expiry(&only_certificates(new))?);
    Some(match chain_expiry(old).map(day) {
        Some(before) if before != after => {
            tr!("certificate expiry {before} -> {after}", "证书到期日 {before} -> {after}")
        }
        _ => tr!(
            "different chain or key; the certificate expires on {after}",
            "证书链或私钥有变化；证书于 {after} 到期"
        ),
    })
}

/// The difference of two texts in a few words: `ETCD_SNAPSHOT_COUNT 10000 -> 50000`, at most three changes.
fn changed_lines(old: &str, new: &str) -> String {
    let (old_settings, new_settings) = (masked_settings(old), masked_settings(new));
    let before = settings(&old_settings);
    let after = settings(&new_settings);

    let mut changes = Vec::new();
    for (name, value) in &after {
        match before.get(name) {
            Some(observed) if observed == value => {}
            // The host masks the whole value, the wanted text only the secret in it.
            Some(&"***") if value.contains("***") => {}
            Some(observed) if observed.len() + value.len() > 120 => {
                changes.push(tr!("{name} changed", "修改 {name}"));
            }
            Some(observed) => changes.push(format!("{name} {observed} -> {value}")),
            None => changes.push(tr!("{name} added", "新增 {name}")),
        }
    }
    for name in before.keys().filter(|name| !after.contains_key(*name)) {
        changes.push(tr!("{name} removed", "删除 {name}"));
    }

    match changes.len() {
        0 if differ_only_in_secrets(old, new) => tr!("a secret in it changed", "其中的敏感信息有变化"),
        0 => tr!("its content changed", "内容有变化"),
        1..=3 => changes.join(", "),
        more => tr!("{}, and {} more", "{}，另有 {} 处", changes[..3].join(", "), more - 3),
    }
}

/// Masking is slow, and most lines of a configuration are not shown.
fn masked_settings(text: &str) -> String {
    let lines: Vec<&str> = text.lines().filter(|line| setting(line).is_some()).collect();
    mask(&lines.join("\n"))
}

fn differ_only_in_secrets(old: &str, new: &str) -> bool {
    let (old, new) = (old.split('\n'), new.split('\n'));
    old.clone().count() == new.clone().count()
        && old.zip(new).all(|(old, new)| old == new || mask(old) == mask(new))
}

/// The settings of a text by name. If a name occurs more than once, each whole line is a name without a
/// value.
fn settings(text: &str) -> BTreeMap<&str, &str> {
    let lines: Vec<_> = text.lines().filter_map(|line| Some((line.trim(), setting(line)?))).collect();
    let mut is_repeated = BTreeMap::new();
    for (_, (name, _)) in &lines {
        is_repeated.insert(*name, is_repeated.contains_key(name));
    }
    let entry = |(line, (name, value))| if is_repeated[name] { (line, "") } else { (name, value) };
    lines.into_iter().map(entry).collect()
}

/// Name and value of a `NAME=value` line; `None` for comments and section headers.
fn setting(line: &str) -> Option<(&str, &str)> {
    let line = line.trim();
    if line.is_empty() || line.starts_with('#') || line.starts_with('[') {
        return None;
    }
    let (name, value) = line.split_once('=')?;
    let name = name.trim();
    (!name.contains(' ')).then_some((name, value.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn difference_names_the_changed_settings() {
        let old = "# c\nETCD_SNAPSHOT_COUNT=10000\nA=1\n";
        assert_eq!(
            changed_lines(old, "# c\nETCD_SNAPSHOT_COUNT=50000\nA=1\n"),
            "ETCD_SNAPSHOT_COUNT 10000 -> 50000"
        );
        assert_eq!(changed_lines(old, "# d\nETCD_SNAPSHOT_COUNT=10000\nA=1\n"), "its content changed");
        assert_eq!(changed_lines(old, old), "a secret in it changed");
        assert_eq!(changed_lines("A=1\nA=2\nB=1", "A=1\nA=3\nB=1"), "A=3 added, A=2 removed");
        assert_eq!(changed_lines("", "return <p id=a>"), "its content changed");
        assert_eq!(changed_lines("", "A=1\nB=2\nC=3\nD=4\n"), "A added, B added, C added, and 1 more");
    }

    #[test]
    fn renewed_certificate_is_described_by_its_dates() {
        let old = include_str!("../../tests/certificates/expired-issuer.pem");
        let new = format!("***\n{}", include_str!("../../tests/certificates/chain.pem"));

        assert_eq!(changed_certificate(old, &new).unwrap(), "certificate expiry 2026-07-01 -> 2027-01-01");
        assert!(changed_certificate("", &new).unwrap().ends_with("expires on 2027-01-01"));
        assert_eq!(changed_certificate("A=1", "A=2"), None);
    }
}
