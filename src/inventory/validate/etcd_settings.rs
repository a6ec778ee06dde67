//! `etcd.settings`: which names etcd knows, which of them kuboard-ha sets, and the form of each value.
//! etcd itself only warns about an unknown name and ignores the setting.

use crate::catalog::{self, Minor};
use crate::inventory::model::Etcd;
use crate::inventory::problem::Report;
use crate::inventory::read::{closest, key_of, listed};
use crate::inventory::scalar;
use crate::language::{choose, tr};

/// The form of a value, as parsed by etcd's flags.
enum Form {
    Bool,
    Count,
    /// A Go duration: `1h30m`, `500ms`.
    Duration,
    Words(&'static [&'static str]),
    Text,
}

/// Settings of etcd 3.5.6 that users may change, without `ETCD_`; from server/etcdmain/config.go.
const KNOWN: &[(&str, Form)] = &[
    ("AUTH_TOKEN", Form::Text),
    ("AUTH_TOKEN_TTL", Form::Count),
    ("AUTO_COMPACTION_MODE", Form::Words(&["periodic", "revision"])),
    ("AUTO_COMPACTION_RETENTION", Form::Text),
    ("BACKEND_BATCH_INTERVAL", Form::Duration),
    ("BACKEND_BATCH_LIMIT", Form::Count),
    ("BACKEND_BBOLT_FREELIST_TYPE", Form::Words(&["array", "map"])),
    ("BCRYPT_COST", Form::Count),
    ("CIPHER_SUITES", Form::Text),
    ("CORS", Form::Text),
    ("ENABLE_PPROF", Form::Bool),
    ("EXPERIMENTAL_BOOTSTRAP_DEFRAG_THRESHOLD_MEGABYTES", Form::Count),
    ("EXPERIMENTAL_COMPACTION_BATCH_LIMIT", Form::Count),
    ("EXPERIMENTAL_COMPACT_HASH_CHECK_ENABLED", Form::Bool),
    ("EXPERIMENTAL_COMPACT_HASH_CHECK_TIME", Form::Duration),
    ("EXPERIMENTAL_CORRUPT_CHECK_TIME", Form::Duration),
    ("EXPERIMENTAL_DISTRIBUTED_TRACING_ADDRESS", Form::Text),
    ("EXPERIMENTAL_DISTRIBUTED_TRACING_INSTANCE_ID", Form::Text),
    ("EXPERIMENTAL_DISTRIBUTED_TRACING_SERVICE_NAME", Form::Text),
    ("EXPERIMENTAL_DOWNGRADE_CHECK_TIME", Form::Duration),
    ("EXPERIMENTAL_ENABLE_DISTRIBUTED_TRACING", Form::Bool),
    ("EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT", Form::Bool),
    ("EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT_PERSIST", Form::Bool),
    ("EXPERIMENTAL_INITIAL_CORRUPT_CHECK", Form::Bool),
    ("EXPERIMENTAL_MEMORY_MLOCK", Form::Bool),
    ("EXPERIMENTAL_TXN_MODE_WRITE_WITH_SHARED_BUFFER", Form::Bool),
    ("EXPERIMENTAL_WARNING_APPLY_DURATION", Form::Duration),
    ("EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL", Form::Duration),
    ("GRPC_KEEPALIVE_INTERVAL", Form::Duration),
    ("GRPC_KEEPALIVE_MIN_TIME", Form::Duration),
    ("GRPC_KEEPALIVE_TIMEOUT", Form::Duration),
    ("LOG_LEVEL", Form::Words(&["debug", "info", "warn", "error", "panic", "fatal"])),
    ("MAX_CONCURRENT_STREAMS", Form::Count),
    ("MAX_REQUEST_BYTES", Form::Count),
    ("MAX_SNAPSHOTS", Form::Count),
    ("MAX_TXN_OPS", Form::Count),
    ("MAX_WALS", Form::Count),
    ("METRICS", Form::Words(&["basic", "extensive"])),
    ("PRE_VOTE", Form::Bool),
    ("QUOTA_BACKEND_BYTES", Form::Count),
    ("RAFT_READ_TIMEOUT", Form::Duration),
    ("RAFT_WRITE_TIMEOUT", Form::Duration),
    ("SNAPSHOT_COUNT", Form::Count),
    ("SOCKET_REUSE_ADDRESS", Form::Bool),
    ("SOCKET_REUSE_PORT", Form::Bool),
];

/// Settings added after 3.5.6, up to 3.5.21.
const NEWER: &[(&str, Form)] = &[
    ("EXPERIMENTAL_COMPACTION_SLEEP_INTERVAL", Form::Duration),
    ("EXPERIMENTAL_DISTRIBUTED_TRACING_SAMPLING_RATE", Form::Count),
    ("EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES", Form::Count),
    ("EXPERIMENTAL_STOP_GRPC_SERVICE_ON_DEFRAG", Form::Bool),
    ("TLS_MAX_VERSION", Form::Words(&["TLS1.2", "TLS1.3"])),
    ("TLS_MIN_VERSION", Form::Words(&["TLS1.2", "TLS1.3"])),
];

/// Settings that etcd 3.6 also knows without `EXPERIMENTAL_`. It exits if both names are set.
const RENAMED: [&str; 15] = [
    "BOOTSTRAP_DEFRAG_THRESHOLD_MEGABYTES",
    "COMPACTION_BATCH_LIMIT",
    "COMPACTION_SLEEP_INTERVAL",
    "COMPACT_HASH_CHECK_TIME",
    "CORRUPT_CHECK_TIME",
    "DISTRIBUTED_TRACING_ADDRESS",
    "DISTRIBUTED_TRACING_INSTANCE_ID",
    "DISTRIBUTED_TRACING_SAMPLING_RATE",
    "DISTRIBUTED_TRACING_SERVICE_NAME",
    "DOWNGRADE_CHECK_TIME",
    "ENABLE_DISTRIBUTED_TRACING",
    "MEMORY_MLOCK",
    "SNAPSHOT_CATCHUP_ENTRIES",
    "WARNING_APPLY_DURATION",
    "WATCH_PROGRESS_NOTIFY_INTERVAL",
];

/// etcd warns above this size, because restarts and snapshots become slow. Bytes.
const QUOTA_ADVISED: u64 = 8 << 30;

pub(super) fn check(etcd: &Etcd, report: &Report) {
    let minor = match Minor::of(&etcd.version) {
        Some(Minor::V3_6) => "3.6",
        Some(Minor::V3_5) | None => "3.5",
    };

    for (name, value) in &etcd.settings {
        let path = format!("etcd/settings/{name}");
        let key = key_of(&path);
        let Some(setting) = name.strip_prefix("ETCD_") else {
            let hint = match known(name) {
                Some(_) => format!("write `ETCD_{name}`"),
                None => "write the name of etcd's environment variable, `ETCD_…`".to_owned(),
            };
            report.problem(key, format!("`{name}` is not an etcd setting"), hint);
            continue;
        };

        if let Some((why, hint)) = refusal(setting) {
            report.problem(key, format!("`{name}` cannot be set here: {why}"), hint);
            continue;
        }

        let former = RENAMED.contains(&setting).then(|| format!("EXPERIMENTAL_{setting}"));
        if let Some((message, hint)) = former.as_ref().and_then(|former| misnamed(etcd, name, former)) {
            report.problem(key, message, hint);
            continue;
        }
        let Some(form) = known(former.as_deref().unwrap_or(setting)) else {
            let names = KNOWN.iter().chain(NEWER).map(|(name, _)| *name);
            let hint = closest(setting, names).map_or_else(
                || "check the name with `etcd --help`; etcd itself would only log a warning".to_owned(),
                |name| format!("did you mean `ETCD_{name}`?"),
            );
            report.problem(key, format!("etcd {minor} has no setting `{name}`"), hint);
            continue;
        };

        let is_too_new = NEWER.iter().any(|(newer, _)| *newer == setting)
            && catalog::etcd_patch(&etcd.version).is_some_and(|patch| patch <= 6);
        let is_large_quota = setting == "QUOTA_BACKEND_BYTES"
            && scalar::whole::<u64>(value).is_some_and(|quota| quota > QUOTA_ADVISED);
        if is_too_new {
            let hint = format!("write `version: {}`, which has it", catalog::newest_etcd());
            report.problem(key, format!("etcd {} has no setting `{name}`", etcd.version), hint);
        } else if value.is_empty() {
            report.problem(
                path,
                format!("{name} is empty, so etcd would ignore it"),
                "write a value, or remove the key",
            );
        } else if let Some(expected) = expected_form(form, value) {
            report.problem(
                path,
                format!("{name}: `{value}` is not valid, so etcd would not start"),
                format!("write {expected}"),
            );
        } else if is_large_quota {
            let message = tr!(
                "a quota of {value} bytes is above 8 GiB, the maximum that etcd recommends",
                "{value} 字节的配额超过了 etcd 建议的上限 8 GiB"
            );
            let hint = choose(
                "remove the setting if `kuboard-ha status` shows less than 4 GiB of data. Otherwise keep it",
                "如果 `kuboard-ha status` 显示的数据不足 4 GiB，请删除这项设置。否则请保留",
            );
            report.advise(path, "etcd.quota", message, hint);
        }
    }
}

/// Why a setting cannot have the name that it got in etcd 3.6, and what to do instead.
fn misnamed(etcd: &Etcd, name: &str, former: &str) -> Option<(String, String)> {
    match Minor::of(&etcd.version) {
        Some(Minor::V3_6) => {}
        Some(Minor::V3_5) | None => {
            return Some((format!("etcd 3.5 has no setting `{name}`"), format!("write `ETCD_{former}`")));
        }
    }
    etcd.settings.contains_key(&format!("ETCD_{former}")).then(|| {
        let message = format!("`{name}` and `ETCD_{former}` are the same setting, so etcd would not start");
        (message, "remove one of them".to_owned())
    })
}

fn known(setting: &str) -> Option<&'static Form> {
    KNOWN.iter().chain(NEWER).find(|(name, _)| *name == setting).map(|(_, form)| form)
}

/// Why users cannot change a setting, and what to do instead.
fn refusal(setting: &str) -> Option<(&'static str, &'static str)> {
    const OWNED: &str = "kuboard-ha sets it";
    const TLS: &str = "kuboard-ha manages the certificates of etcd";
    const BLIND: &str = "kuboard-ha could no longer observe etcd";
    const ONE_WAY: &str = "its effect cannot be undone";

    Some(match setting {
        "NAME" => (OWNED, "remove it: a member has the name of its host"),
        "HEARTBEAT_INTERVAL" => (OWNED, "write `etcd.heartbeat_interval`"),
        "ELECTION_TIMEOUT" => (OWNED, "write `etcd.election_timeout`"),
        "FORCE_NEW_CLUSTER" | "UNSAFE_NO_FSYNC" => (ONE_WAY, "remove it: it can lose acknowledged writes"),
        "ENABLE_V2" | "EXPERIMENTAL_ENABLE_V2V3" | "V2_DEPRECATION" => {
            (ONE_WAY, "remove it: Kuboard does not use the v2 store")
        }
        "STRICT_RECONFIG_CHECK" => (OWNED, "remove it: the check protects quorum when members change"),
        "ENABLE_GRPC_GATEWAY" | "HOST_WHITELIST" => (BLIND, "remove it, and restrict access with a firewall"),
        "MAX_LEARNERS" => (OWNED, "remove it: members are added one at a time"),
        "FEATURE_GATES" => (
            "etcd exits if a gate and its `ETCD_EXPERIMENTAL_…` setting are both set",
            "write that setting instead: it works in 3.5 and 3.6",
        ),
        "LOG_FORMAT" | "LOG_OUTPUTS" | "LOGGER" | "ENABLE_LOG_ROTATION" | "LOG_ROTATION_CONFIG_JSON" => {
            (BLIND, "remove it: etcd logs to the journal, which rotates its files")
        }
        "VERSION" => (OWNED, "write `etcd.version`"),
        _ if setting.ends_with("DATA_DIR") => (OWNED, "write `etcd.data_dir`"),
        _ if setting.ends_with("WAL_DIR") => (OWNED, "remove it: the write-ahead log is in `etcd.data_dir`"),
        _ if setting.ends_with("CONFIG_FILE") => {
            (OWNED, "remove it: with a configuration file, etcd ignores all other settings")
        }
        _ if setting.starts_with("LISTEN_") || setting.starts_with("ADVERTISE_") => {
            (OWNED, "remove it: it is derived from `hosts`, `etcd.client_port` and `etcd.peer_port`")
        }
        _ if setting.starts_with("INITIAL_") => (OWNED, "remove it: it is derived from `etcd.hosts`"),
        _ if setting.starts_with("DISCOVERY") || setting.starts_with("PROXY") => {
            (OWNED, "remove it: `etcd.hosts` lists the members")
        }
        _ if setting.ends_with("_FILE")
            || setting.ends_with("AUTO_TLS")
            || setting.ends_with("CLIENT_CERT_AUTH")
            || setting.contains("CERT_") =>
        {
            (TLS, "remove it, and write `etcd.tls`")
        }
        _ if setting.ends_with("PEER_SKIP_CLIENT_SAN_VERIFICATION") => {
            (TLS, "remove it, and write `etcd.tls`")
        }
        _ => return None,
    })
}

/// The expected form, if the value does not have it.
fn expected_form(form: &Form, value: &str) -> Option<String> {
    let (fits, expected) = match form {
        Form::Bool => {
            (["true", "false", "True", "False", "TRUE", "FALSE", "1", "0"].contains(&value), "true or false")
        }
        Form::Count => (scalar::whole::<u64>(value).is_some(), "a whole number"),
        Form::Duration => (scalar::go_duration(value).is_some(), "a duration such as `500ms` or `1h`"),
        Form::Text => return None,
        Form::Words(words) => {
            return (!words.contains(&value)).then(|| listed(words));
        }
    };
    (!fits).then(|| expected.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_number_is_tried_too_small_and_too_large() {
        let tried = include_str!("../../../tests/world/settings.rs");
        for (name, form) in KNOWN.iter().chain(NEWER) {
            let is_number = matches!(form, Form::Count | Form::Duration);
            assert!(!is_number || tried.contains(&format!("\"{name}\"")), "{name}");
        }
    }

    #[test]
    fn owned_and_dangerous_settings_are_refused() {
        for name in [
            "NAME",
            "DATA_DIR",
            "WAL_DIR",
            "EXPERIMENTAL_WAL_DIR",
            "CONFIG_FILE",
            "LISTEN_CLIENT_URLS",
            "LISTEN_METRICS_URLS",
            "ADVERTISE_CLIENT_URLS",
            "INITIAL_CLUSTER",
            "INITIAL_CLUSTER_TOKEN",
            "DISCOVERY",
            "DISCOVERY_SRV",
            "FORCE_NEW_CLUSTER",
            "STRICT_RECONFIG_CHECK",
            "CERT_FILE",
            "PEER_TRUSTED_CA_FILE",
            "AUTO_TLS",
            "PEER_AUTO_TLS",
            "CLIENT_CRL_FILE",
        ] {
            assert!(refusal(name).is_some(), "{name}");
        }
    }

    #[test]
    fn no_setting_is_both_known_and_refused() {
        for (name, _) in KNOWN.iter().chain(NEWER) {
            assert_eq!(refusal(name), None, "{name}");
        }
    }

    #[test]
    fn renamed_settings_have_a_form() {
        for name in RENAMED {
            assert!(known(&format!("EXPERIMENTAL_{name}")).is_some(), "{name}");
        }
    }

    #[test]
    fn durations_have_the_form_of_go() {
        for good in ["0", "1h", "1h30m", "500ms", "1.5s", "10us"] {
            assert!(scalar::go_duration(good).is_some(), "{good}");
        }
        for bad in ["", "5", "5 s", "s", "1d", "5sec", "-1s"] {
            assert!(scalar::go_duration(bad).is_none(), "{bad}");
        }
    }
}
