//! Parses what `probe.sh` prints about an existing Kuboard. A container can print anything, so each value is parsed into its type, and what
//! does not parse is left out.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde_json::Value;

use crate::facts::HostFacts;
use crate::facts::existing::{ExistingContainer, ExistingKuboard, ExistingPod, OtherRuntime};
use crate::facts::records::manifest::is_word;
use crate::inventory::WebUrl;
use crate::inventory::yaml_scalar;

pub(super) fn read(output: &str, facts: &mut HostFacts) {
    let (mut found, mut container) = (ExistingKuboard::default(), ExistingContainer::default());
    let mut manifest = None;
    for (key, value) in output.lines().filter_map(|line| line.split_once(' ')) {
        let number = || value.parse().unwrap_or_default();
        match key {
            "name" if is_plain(value) => value.clone_into(&mut container.name),
            "image" if is_plain(value) => value.clone_into(&mut container.image),
            "restart" if is_plain(value) => value.clone_into(&mut container.restart),
            "port" if value.contains("/udp ") => found.publishes_udp = true,
            "port" => container.ports.extend(port(value)),

            "running" => found.running = value == "true",
            "needs-copy" => found.needs_copy = true,
            "runtime" => found.runtime = serde_json::from_value(value.into()).ok(),
            "managed" if is_word(value) => found.managed_by = Some(value.to_owned()),
            "pod" => found.pod = path(value),
            "manifest" => manifest = path(value),
            "pod-env" => found.env.extend(pod_variable(value)),
            "folder" => found.folder = path(value),
            "env" => found.env.extend(variable(value)),
            "secret" if is_plain(value) => drop(found.secrets.insert(value.to_owned())),
            "questdb" if is_plain(value) => found.questdb = Some(value.to_owned()),

            "etcd" => found.etcd_bytes = number(),
            "audit" => found.audit_bytes = number(),
            "free" => found.free_bytes = number(),
            "written" => found.written = number(),
            "users" => found.users = count(value),
            "clusters" => found.clusters = count(value),
            "version" => found.version = version(value, "version"),
            "members" => found.members = members(value),
            "etcd-version" => found.etcd_version = version(value, "etcdserver"),
            _ => {}
        }
    }

    if container.name.is_empty() {
        let ExistingContainer { image, ports, .. } = container;
        found.pod_settings = manifest.map(|manifest| ExistingPod { manifest, image, ports });
    } else {
        found.container = Some(container);
    }
    if found.managed_by.is_some() && found.runtime == Some(OtherRuntime::Unknown) {
        // This is the replica of kuboard-ha.
        found.runtime = None;
    }

    let exists = found.container.is_some()
        || found.pod.is_some()
        || found.written > 0
        || !found.members.is_empty()
        || found.runtime.is_some()
        || found.managed_by.is_some();
    facts.existing = exists.then_some(found);
}

/// Names, images, addresses and the like: safe in a command and in YAML.
pub(super) fn is_plain(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._:/@-[]".contains(&byte))
}

/// An absolute path that needs no quotes in a command.
fn path(text: &str) -> Option<String> {
    let is_safe = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._:/@+-".contains(&byte));
    (text.starts_with('/') && is_safe).then(|| text.to_owned())
}

/// `10081/tcp 10081`
fn port(text: &str) -> Option<(u16, u16)> {
    let (inside, outside) = text.split_once(' ')?;
    Some((inside.strip_suffix("/tcp")?.parse().ok()?, outside.parse().ok()?))
}

/// `"NAME=VALUE"`, as JSON.
fn variable(text: &str) -> Option<(String, String)> {
    let text: String = serde_json::from_str(text).ok()?;
    let (name, value) = text.split_once('=')?;
    checked_variable(name, value)
}

/// `NAME VALUE`, with the value as YAML.
fn pod_variable(text: &str) -> Option<(String, String)> {
    let (name, value) = text.split_once(' ')?;
    checked_variable(name, &yaml_scalar(value)?)
}

fn checked_variable(name: &str, value: &str) -> Option<(String, String)> {
    let is_name = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    (is_name && !value.chars().any(char::is_control)).then(|| (name.to_owned(), value.to_owned()))
}

/// The count in an answer of etcd, which leaves out zero.
fn count(answer: &str) -> Option<u64> {
    let answer: Value = serde_json::from_str(answer).ok()?;
    answer.get("header")?;
    answer.get("count").map_or(Some(0), |count| count.as_str()?.parse().ok())
}

/// The names and addresses in etcd's member list.
fn members(answer: &str) -> BTreeMap<String, IpAddr> {
    let answer: Value = serde_json::from_str(answer).unwrap_or_default();
    let members = answer["members"].as_array().into_iter().flatten().filter_map(|member| {
        let name = member["name"].as_str().filter(|name| is_plain(name))?;
        let url = member["peerURLs"][0].as_str()?;
        Some((name.to_owned(), WebUrl::parse(url).ok()?.address?))
    });
    members.collect()
}

/// The version at `key`, in an answer of Kuboard or etcd.
fn version(answer: &str, key: &str) -> Option<String> {
    let answer: Value = serde_json::from_str(answer).ok()?;
    answer[key].as_str().filter(|version| is_plain(version)).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn existing(output: &str) -> Option<ExistingKuboard> {
        let mut facts = HostFacts::default();
        read(output, &mut facts);
        facts.existing
    }

    #[test]
    fn reads_a_single_container() {
        let found = existing(
            "name kuboard\nrunning true\nimage eipwork/kuboard:v3\nrestart unless-stopped\nport 10081/tcp 10081\nport 80/tcp 8080\n\n\
             env \"KUBOARD_ENDPOINT=http://10.0.0.5:8080\"\nsecret LDAP_BIND_PASSWORD\nfolder /root/kuboard-data\netcd 128020480\n\
             audit 315488\nwritten 1797981650\nfree 47059000000\nusers {\"header\":{},\"count\":\"3\"}\nclusters {\"header\":{}}\n\
             version {\"version\":\"v3.5.2.9\"}\n",
        )
        .unwrap();
        let container = found.container.as_ref().unwrap();
        assert_eq!((container.name.as_str(), container.ports[&80]), ("kuboard", 8080));
        assert_eq!(
            (found.users, found.clusters, found.version.as_deref()),
            (Some(3), Some(0), Some("v3.5.2.9"))
        );
        assert!(found.running && found.is_single() && found.secrets.contains("LDAP_BIND_PASSWORD"));
    }

    #[test]
    fn hostile_values_are_left_out() {
        let found = existing(
            "name a;reboot\nimage x`id`\nfolder /data;reboot\npod /etc/$(id)\nwritten 5\nenv \"A=b\\u001b[2J\"\nenv \"A;B=c\"\nversion \
             {\"version\":\"\\u001b\"}\nusers {\"error\":\"x\"}\nquestdb a b\n",
        );
        assert_eq!(found, Some(ExistingKuboard { written: 5, ..ExistingKuboard::default() }));
        assert_eq!(existing("etcd 0\naudit 0\nwritten 0\n"), None);
    }
}
