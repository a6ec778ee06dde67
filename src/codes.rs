//! The explanations of all finding and cause codes, from `docs/codes/` and `docs/zh-CN/codes/`.

mod table;

use std::collections::BTreeMap;
use std::sync::LazyLock;

pub(crate) use table::Treatment;

// Codes that one part of the program reports and another one looks for.
pub(crate) const BACKUP_RESTORE: &str = "backup.restore";
pub(crate) const BACKUP_RESTORED_BEFORE: &str = "backup.restored-before";
pub(crate) const BACKUP_SECRETS: &str = "backup.secrets";
pub(crate) const BALANCER_NO_HTTPS: &str = "balancer.no-https";
pub(crate) const BALANCER_NO_REDIRECT: &str = "balancer.no-redirect";
pub(crate) const BALANCER_PACKET_LOSS: &str = "balancer.packet-loss";
pub(crate) const BALANCER_REPLICA_UNUSED: &str = "balancer.replica-unused";
pub(crate) const CONTAINER_CRASH_LOOP: &str = "container.crash-loop";
pub(crate) const CONTAINER_EXITED: &str = "container.exited";
pub(crate) const DISK_FULL: &str = "disk.full";
pub(crate) const DISK_INODES: &str = "disk.inodes";
pub(crate) const DISK_READ_ONLY: &str = "disk.read-only";
pub(crate) const DOCKER_RATE_LIMIT: &str = "docker.rate-limit";
pub(crate) const DOCKER_REGISTRY_DENIED: &str = "docker.registry-denied";
pub(crate) const DOWN_DELETES_DATA: &str = "down.deletes-data";
pub(crate) const DOWN_FORWARDED_PORTS: &str = "down.forwarded-ports";
pub(crate) const DOWN_NO_BACKUP: &str = "down.no-backup";
pub(crate) const ETCD_ADOPTION: &str = "etcd.adoption";
pub(crate) const ETCD_AMNESIAC: &str = "etcd.amnesiac";
pub(crate) const ETCD_CERTIFICATE_EXPIRES: &str = "etcd.certificate-expires";
pub(crate) const ETCD_DATA_LOST: &str = "etcd.data-lost";
pub(crate) const ETCD_DATA_MISSING: &str = "etcd.data-missing";
pub(crate) const ETCD_EMPTIED: &str = "etcd.emptied";
pub(crate) const ETCD_EXCHANGED: &str = "etcd.exchanged";
pub(crate) const ETCD_EXPOSED: &str = "etcd.exposed";
pub(crate) const ETCD_FOREIGN_DATA: &str = "etcd.foreign-data";
pub(crate) const ETCD_HARMFUL_SETTING: &str = "etcd.harmful-setting";
pub(crate) const ETCD_LOST_QUORUM: &str = "etcd.lost-quorum";
pub(crate) const ETCD_NO_TLS: &str = "etcd.no-tls";
pub(crate) const ETCD_TORN_WAL: &str = "etcd.torn-wal";
pub(crate) const ETCD_NO_MARGIN: &str = "etcd.no-margin";
pub(crate) const ETCD_PEERS_UNREACHABLE: &str = "etcd.peers-unreachable";
pub(crate) const ETCD_PROXY_CUT_OFF: &str = "etcd.proxy-cut-off";
pub(crate) const ETCD_SLOW_DISK: &str = "etcd.slow-disk";
pub(crate) const ETCD_TLS_HANDSHAKE: &str = "etcd.tls-handshake";
pub(crate) const ETCD_TLS_WAITS: &str = "etcd.tls-waits";
pub(crate) const EXAMPLE_ADDRESS: &str = "hosts.example-address";
pub(crate) const EXAMPLE_RECIPIENT: &str = "backup.example-key";
pub(crate) const FILE_EDITED: &str = "file.edited";
pub(crate) const FILE_FOREIGN: &str = "file.foreign";
pub(crate) const HOST_LATE: &str = "host.late";
pub(crate) const HOST_SLOW: &str = "host.slow";
pub(crate) const HOST_UNKNOWN_CALLER: &str = "host.unknown-caller";
pub(crate) const HOST_UNREACHABLE: &str = "host.unreachable";
pub(crate) const IMPORT_WAITS: &str = "kubernetes.import-waits";
pub(crate) const KUBERNETES_AGENTS: &str = "kubernetes.agents";
pub(crate) const KUBERNETES_CLIENT_CERTIFICATE: &str = "kubernetes.client-certificate";
pub(crate) const KUBERNETES_TOKEN_REFUSED: &str = "kubernetes.token-refused";
pub(crate) const KUBOARD_FOREIGN_AGENT_KEY: &str = "kuboard.foreign-agent-key";
pub(crate) const KUBOARD_FOREIGN_CONTAINER: &str = "kuboard.foreign-container";
pub(crate) const KUBOARD_DIRECT_PORT: &str = "kuboard.direct-port";
pub(crate) const KUBOARD_LOST_SIGN: &str = "kuboard.lost-sign";
pub(crate) const KUBOARD_MISSING_SIGN: &str = "kuboard.missing-sign";
pub(crate) const KUBOARD_NAME: &str = "kuboard.name";
pub(crate) const KUBOARD_NO_DIGEST: &str = "kuboard.no-digest";
pub(crate) const KUBOARD_PUBLIC_AGENT_KEY: &str = "kuboard.public-agent-key";
pub(crate) const KUBOARD_PUBLIC_PASSWORD: &str = "kuboard.public-password";
pub(crate) const KUBOARD_UNREACHABLE_NEIGHBOUR: &str = "kuboard.unreachable-neighbour";
pub(crate) const KUBOARD_URL_CHANGED: &str = "kuboard.url-changed";
pub(crate) const LIFTED_BLOCK: &str = "inventory.lifted-block";
pub(crate) const MOVING_DONE: &str = "moving.done";
pub(crate) const MOVING_PLAN: &str = "moving.plan";
pub(crate) const MOVING_UNFINISHED: &str = "moving.unfinished";
pub(crate) const NOT_COMPARED: &str = "inventory.not-compared";
pub(crate) const ONLY_REPAIR: &str = "plan.only-repair";
pub(crate) const PACKAGE_LOCKED: &str = "package.locked";
pub(crate) const PORT_TAKEN: &str = "port.taken";
pub(crate) const QUESTDB_MOVES: &str = "questdb.moves";
pub(crate) const QUESTDB_BEGINS_EMPTY: &str = "questdb.begins-empty";
pub(crate) const QUESTDB_DATA_MISSING: &str = "questdb.data-missing";
pub(crate) const QUESTDB_DELETES: &str = "questdb.deletes-records";
pub(crate) const QUESTDB_FOREIGN_DATA: &str = "questdb.foreign-data";
pub(crate) const QUESTDB_RESTORE: &str = "questdb.restore";
pub(crate) const QUESTDB_UPGRADE: &str = "questdb.upgrade";
pub(crate) const REPAIR_REFUSED: &str = "plan.repair-refused";
pub(crate) const SECRET_AGENT_KEY_ROTATION: &str = "secret.agent-key-rotation";
pub(crate) const SECRET_ROTATION: &str = "secret.rotation";
pub(crate) const TURNS_OFF: &str = "inventory.turns-off";
pub(crate) const UNDOES_CHANGES: &str = "inventory.undoes-changes";
pub(crate) const UNIT_FOREIGN: &str = "unit.foreign";
pub(crate) const UNIT_FROZEN: &str = "unit.frozen";
pub(crate) const VIP_BY_HAND: &str = "vip.by-hand";
pub(crate) const VIP_NO_ADVERTS: &str = "vip.no-adverts";
pub(crate) const VIP_NO_ANSWER: &str = "vip.no-answer";
pub(crate) const VIP_TWO_HOLDERS: &str = "vip.two-holders";

/// Whether a code belongs to a finding about etcd, its members or its data.
pub(crate) fn is_about_etcd(code: &str) -> bool {
    code.starts_with("etcd.")
}

/// Each page in English and in Chinese.
macro_rules! pages {
    ($($name:literal),*) => {
        &[$((
            include_str!(concat!("../docs/codes/", $name, ".md")),
            include_str!(concat!("../docs/zh-CN/codes/", $name, ".md")),
        )),*]
    };
}

const PAGES: &[(&str, &str)] = pages![
    "backup",
    "balancer",
    "down",
    "etcd",
    "exec",
    "host",
    "inventory",
    "kubernetes",
    "kuboard",
    "moving",
    "questdb",
    "sources"
];

/// What `kuboard-ha explain` prints about a code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CodePage {
    /// One sentence.
    pub summary: &'static str,
    /// The whole section in Markdown, without its heading.
    pub text: &'static str,
}

/// All codes in alphabetical order.
pub fn all() -> BTreeMap<&'static str, CodePage> {
    sections(PAGES.iter().map(|(english, _)| *english))
}

/// The same codes with their Chinese explanations.
pub fn chinese() -> &'static BTreeMap<&'static str, CodePage> {
    static ALL: LazyLock<BTreeMap<&str, CodePage>> =
        LazyLock::new(|| sections(PAGES.iter().map(|(_, chinese)| *chinese)));
    &ALL
}

fn sections(pages: impl Iterator<Item = &'static str>) -> BTreeMap<&'static str, CodePage> {
    pages.flat_map(|page| page.split("\n## ").skip(1)).filter_map(section).collect()
}

fn section(text: &'static str) -> Option<(&'static str, CodePage)> {
    let (code, text) = text.split_once('\n')?;
    let text = text.trim();
    Some((code.trim(), CodePage { summary: text.split("\n\n").next()?, text }))
}

/// The code that a mistyped one may stand for.
pub fn closest(code: &str) -> Option<&'static str> {
    let similarity = |known: &str| strsim::jaro_winkler(known, code);
    let best = all().into_keys().max_by(|a, b| similarity(a).total_cmp(&similarity(b)))?;
    (similarity(best) > 0.8).then_some(best)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_section_has_one_summary_line() {
        let all = all();
        assert!(all.len() > 150, "{}", all.len());
        for (code, CodePage { summary, text }) in all {
            assert!(code.contains('.') && !code.contains(' '), "{code}");
            assert!(!summary.contains('\n') && summary.ends_with('.'), "{code}: {summary}");
            assert!(summary.len() <= 140, "{code}: {}", summary.len());
            assert!(text.len() > summary.len(), "{code} has no explanation");
        }
    }

    #[test]
    fn every_code_has_a_translation_with_the_same_commands() {
        let commands = |text: &'static str| -> Vec<&str> {
            let lines = text.lines().filter(|line| line.starts_with("    "));
            lines.filter_map(|line| line.split(" # ").next()).map(str::trim).collect()
        };
        for (code, english) in all() {
            let Some(CodePage { summary, text }) = chinese().get(code) else {
                panic!("docs/zh-CN/codes/ has no section for {code}");
            };
            assert!(!summary.contains('\n') && summary.ends_with('。'), "{code}: {summary}");
            assert!(text.len() > summary.len(), "{code} has no explanation");
            assert_eq!(commands(text), commands(english.text), "{code}");
        }
        assert!(chinese().keys().eq(all().keys()), "docs/zh-CN/codes/ has other codes");
    }

    #[test]
    fn a_mistyped_code_has_a_suggestion() {
        assert_eq!(closest("port.takn"), Some("port.taken"));
        assert_eq!(closest("zzz"), None);
    }
}
