//! The cipher suites of the members. Their certificates have ECDSA keys, and Go chooses the suites of TLS 1.3 by itself.

use std::collections::BTreeMap;

use crate::catalog::etcd_patch;
use crate::inventory::model::Etcd;
use crate::language::Text;

pub(in super::super) const SUITES: &str = "ETCD_CIPHER_SUITES";
const MIN_VERSION: &str = "ETCD_TLS_MIN_VERSION";
const MAX_VERSION: &str = "ETCD_TLS_MAX_VERSION";

/// Those of the load balancer: forward secrecy and AEAD. etcd 3.5.0 knows the last one only by this shorter name.
pub(in super::super) const DEFAULT: &str = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305";
/// Earlier releases of 3.5 never use TLS 1.3.
const FIRST_PATCH_WITH_1_3: u32 = 8;

const NO_HANDSHAKE: Text = Text(
    "no client will be able to connect with etcd's certificates",
    "任何客户端都无法用 etcd 的证书建立连接",
);
const NO_START: Text = Text("etcd will not start", "etcd 无法启动");

pub(super) fn has_tls_1_3(etcd: &Etcd) -> bool {
    etcd_patch(&etcd.version).is_none_or(|patch| patch >= FIRST_PATCH_WITH_1_3)
}

fn is_set_to(settings: &BTreeMap<String, String>, name: &str, wanted: &str) -> bool {
    settings.get(name).is_some_and(|value| value == wanted)
}

/// Whether the members get [`DEFAULT`]. etcd refuses any list if it may only use TLS 1.3.
pub(in super::super) fn has_default(etcd: &Etcd) -> bool {
    !etcd.settings.contains_key(SUITES) && !is_set_to(&etcd.settings, MIN_VERSION, "TLS1.3")
}

pub(in super::super) fn is_default(name: &str, value: &str) -> bool {
    (name, value) == (SUITES, DEFAULT)
}

/// A setting with which TLS cannot work: its name, a value that works, and the harm.
pub(in super::super) fn conflict(etcd: &Etcd) -> Option<(&'static str, &'static str, Text)> {
    let settings = &etcd.settings;
    let needs_1_3 = is_set_to(settings, MIN_VERSION, "TLS1.3");
    let forbids_1_3 = is_set_to(settings, MAX_VERSION, "TLS1.2");
    if needs_1_3 && (forbids_1_3 || settings.contains_key(SUITES)) {
        return Some((MIN_VERSION, "TLS1.2", NO_START));
    }
    let suites: Vec<&str> = settings.get(SUITES)?.split(',').collect();

    let is_usable = |suite: &&str| {
        suite.starts_with("TLS_ECDHE_ECDSA_") && (suite.contains("_GCM_") || suite.contains("_CHACHA20_"))
    };
    let has_1_3 = !forbids_1_3 && has_tls_1_3(etcd);
    // Go's server for HTTP/2 insists on one of these, whatever the certificate is (golang.org/x/net/http2, ConfigureServer).
    let allows_http_2 =
        suites.iter().any(|suite| suite.starts_with("TLS_ECDHE_") && suite.ends_with("_AES_128_GCM_SHA256"));

    let works = allows_http_2 && (has_1_3 || suites.iter().any(is_usable));
    (!works).then_some((SUITES, DEFAULT, NO_HANDSHAKE))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::sample::single;

    #[test]
    fn only_settings_that_rule_out_every_handshake_conflict() {
        let rsa = (SUITES, "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256");
        let (min_1_3, max_1_2) = ((MIN_VERSION, "TLS1.3"), (MAX_VERSION, "TLS1.2"));
        let cases: [(_, &[_], _); 10] = [
            ("3.5.6", &[], None),
            ("3.5.6", &[(SUITES, DEFAULT)], None),
            ("3.5.6", &[rsa], Some(SUITES)),
            ("3.5.6", &[(SUITES, "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384")], Some(SUITES)),
            ("3.5.33", &[rsa], None),
            ("3.6.14", &[rsa], None),
            ("3.5.33", &[rsa, max_1_2], Some(SUITES)),
            ("3.5.33", &[min_1_3], None),
            ("3.5.33", &[min_1_3, max_1_2], Some(MIN_VERSION)),
            ("3.5.33", &[min_1_3, (SUITES, DEFAULT)], Some(MIN_VERSION)),
        ];

        for (version, settings, expected) in cases {
            let mut etcd = single().etcd;
            version.clone_into(&mut etcd.version);
            etcd.settings =
                settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            assert_eq!(conflict(&etcd).map(|(name, ..)| name), expected, "{version} {settings:?}");
        }
    }
}
