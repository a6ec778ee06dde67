//! Secret values that cannot be printed: `Debug`, `Display` and `Serialize` give `***`.

mod mask;

use std::fmt;

use serde::{Deserialize, Serialize, Serializer};

use crate::digest::Sha256Digest;
use crate::language::choose;

pub(crate) use mask::{has_secret_address, mask, mask_addresses, secrets_in_addresses, with_words};

/// A name that contains one of these words has a secret as its value. All masking uses this list. Common misspellings are included.
pub(crate) const SECRET_WORDS: [&str; 9] =
    ["passw", "pasw", "secret", "token", "credential", "agent_key", "access_key", "api_key", "apikey"];

/// Whether a name contains one of [`SECRET_WORDS`].
pub(crate) fn names_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    SECRET_WORDS.iter().any(|word| name.contains(word))
}

/// A value that must not be shown; only [`Secret::reveal`] returns it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret<T>(T);

impl<T> Secret<T> {
    /// Wraps a value.
    pub fn new(value: T) -> Self {
        Self(value)
    }

    /// The value itself; call this only to pass it to its consumer.
    pub fn reveal(&self) -> &T {
        &self.0
    }
}

impl<T> fmt::Debug for Secret<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

impl<T> fmt::Display for Secret<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

impl<T> Serialize for Secret<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str("***")
    }
}

/// The start of the names of copies for backups.
const COPY: &str = "copy.";

/// The name of a secret, `[a-zA-Z0-9_.-]`; also its file name in `/var/lib/kuboard-ha/CLUSTER/secrets/`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SecretId(String);

impl SecretId {
    /// The random token of the etcd cluster, stored only on etcd hosts.
    pub const ETCD_TOKEN: &'static str = "etcd-token";
    /// The password of QuestDB's user `admin`.
    pub const QUESTDB_PASSWORD: &'static str = "questdb-password";
    /// `KUBOARD_SSO_CLIENT_SECRET`, the same on all replicas.
    pub const SSO_SECRET: &'static str = "sso-secret";
    /// The key that agents of imported clusters present, the same on all replicas.
    pub const AGENT_KEY: &'static str = "agent-key";
    /// The first password of Kuboard's `admin`; it has an effect only on an empty etcd.
    pub const ADMIN_PASSWORD: &'static str = "admin-password";
    /// The password for the image registry.
    pub const REGISTRY_PASSWORD: &'static str = "registry-password";
    /// The private key of the balancer's certificate.
    pub const TLS_KEY: &'static str = "tls-key";
    /// The key and the certificate that are generated for the balancers.
    pub const HTTPS_CERTIFICATE: &'static str = "https-certificate";
    /// The private key with which the proxies log in to an external etcd.
    pub const ETCD_CLIENT_KEY: &'static str = "etcd-client-key";
    /// The key and the certificate of the CA of the managed etcd, stored only on etcd hosts.
    pub(crate) const ETCD_CA: &'static str = "etcd-ca";
    /// The key and the certificate with which one host takes part in etcd's TLS.
    pub(crate) const ETCD_CERTIFICATE: &'static str = "etcd-certificate";
    /// The configuration of rclone, with which etcd hosts copy their backups to another place.
    pub const RCLONE_CONFIG: &'static str = "rclone-config";

    /// Creates a name from one of the constants above; see also [`SecretId::env`].
    pub fn new(name: &str) -> Self {
        Self(name.to_owned())
    }

    /// The secret for `kuboard.env.NAME`.
    pub fn env(name: &str) -> Self {
        Self(format!("env.{name}"))
    }

    /// The kubeconfig of `clusters.NAME`.
    pub fn kubeconfig(name: &str) -> Self {
        Self(format!("kubeconfig.{name}"))
    }

    /// The name of the copy that etcd hosts keep for backups.
    #[must_use]
    pub fn copy(&self) -> Self {
        Self(format!("{COPY}{}", self.0))
    }

    /// Whether it is a copy for backups.
    pub fn is_copy(&self) -> bool {
        self.0.starts_with(COPY)
    }

    /// Whether only etcd hosts have it.
    pub fn is_only_for_etcd_hosts(&self) -> bool {
        self.is_copy() || [Self::ETCD_TOKEN, Self::ETCD_CA, Self::RCLONE_CONFIG].contains(&self.as_str())
    }

    /// Whether Kuboard, QuestDB or the balancers use it, with one value on all their hosts.
    pub(crate) fn belongs_to_services(&self) -> bool {
        !self.is_only_for_etcd_hosts() && self.as_str() != Self::ETCD_CERTIFICATE
    }

    /// Whether it can only come from the user's machine.
    pub(crate) fn is_never_generated(&self) -> bool {
        let names = [Self::REGISTRY_PASSWORD, Self::TLS_KEY, Self::ETCD_CLIENT_KEY, Self::RCLONE_CONFIG];
        names.contains(&self.as_str()) || self.0.starts_with("env.")
    }

    /// The secret of which this is a copy, or itself.
    #[must_use]
    pub fn original(&self) -> Self {
        Self(self.0.strip_prefix(COPY).unwrap_or(&self.0).to_owned())
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it is a private key in PEM.
    pub fn is_private_key(&self) -> bool {
        [Self::TLS_KEY, Self::ETCD_CLIENT_KEY].contains(&self.as_str())
    }

    /// Whether it is a whole file with several lines.
    pub fn is_file(&self) -> bool {
        self.is_private_key() || self.as_str() == Self::RCLONE_CONFIG
    }

    /// The length in bytes of a secret that is always generated; `None` if users may supply it.
    pub fn generated_length(&self) -> Option<usize> {
        [Self::ETCD_TOKEN, Self::SSO_SECRET, Self::AGENT_KEY].contains(&self.as_str()).then_some(32)
    }

    /// Says what is wrong with a value that a host returned. A value must never add a line to a file on another host.
    pub fn fault(&self, value: &str) -> Option<&'static str> {
        match self.generated_length() {
            Some(length)
                if value.len() != length || !value.bytes().all(|byte| byte.is_ascii_alphanumeric()) =>
            {
                Some(choose("is not 32 letters and digits", "不是 32 个字母或数字"))
            }
            None if value.is_empty() => Some(choose("is empty", "是空的")),
            None if [Self::ETCD_CA, Self::HTTPS_CERTIFICATE].contains(&self.as_str()) => {
                let is_pem = value.chars().all(|c| c.is_ascii_alphanumeric() || "+/=- \n".contains(c));
                (!is_pem).then_some(choose("is not in PEM", "不是 PEM 格式"))
            }
            None if value.chars().any(char::is_control) => {
                Some(choose("contains a line break or a control character", "含有换行或控制字符"))
            }
            _ => None,
        }
    }
}

impl fmt::Display for SecretId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Identifies a secret's value without showing it: the first 16 hexadecimal digits of
/// `sha256("kuboard-ha CLUSTER ID " + hex(sha256(value)))`. Hosts compute the same with `sha256sum`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Fingerprint(String);

impl Fingerprint {
    /// The fingerprint of `value`.
    pub fn of(cluster: &str, id: &SecretId, value: &Secret<String>) -> Self {
        Self::of_digest(cluster, id, &Sha256Digest::of(value.reveal().as_bytes()))
    }

    /// The fingerprint of the value with this digest. A copy has the same as its original.
    pub fn of_digest(cluster: &str, id: &SecretId, digest: &Sha256Digest) -> Self {
        let id = id.original();
        let digest = Sha256Digest::of(format!("kuboard-ha {cluster} {id} {digest}").as_bytes());
        Self(digest.as_str()[..16].to_owned())
    }

    /// A fingerprint reported by a host.
    pub fn observed(text: &str) -> Self {
        Self(text.to_owned())
    }

    /// The placeholder for a value that the plan will generate; equal to itself only.
    pub fn to_be_generated() -> Self {
        Self("minted".to_owned())
    }

    /// The fingerprint as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_never_printed() {
        let secret = Secret::new("poison".to_owned());
        assert_eq!(format!("{secret} {secret:?}"), "*** ***");
        assert_eq!(serde_json::to_string(&secret).unwrap(), "\"***\"");
    }

    #[test]
    fn value_from_a_host_cannot_add_a_line_to_a_file() {
        let fault = |id: &str, value: &str| SecretId::new(id).fault(value).is_some();
        let good = "0123456789abcdefABCDEF0123456789";
        for id in [SecretId::ETCD_TOKEN, SecretId::SSO_SECRET, SecretId::AGENT_KEY] {
            assert!(!fault(id, good));
            let wrong = [
                "",
                "short",
                "0123456789abcdefABCDEF01234567\nA",
                "0123456789abcdefABCDEF012345678=",
                &format!("{good}\n"),
            ];
            assert!(wrong.iter().all(|value| fault(id, value)), "{id}");
        }
        for id in [SecretId::ADMIN_PASSWORD, SecretId::QUESTDB_PASSWORD, "env.LDAP_PASSWORD"] {
            assert!(!fault(id, "pa ss=w\u{f6}rd") && !fault(id, good));
            assert!(["", "x\nKUBOARD_LOGIN_TYPE=ldap", "x\r", "x\0"].iter().all(|value| fault(id, value)));
        }
    }

    #[test]
    fn fingerprint_equals_the_output_of_sha256sum() {
        // printf 'kuboard-ha c sso-secret %s' "$(printf value | sha256sum | cut -c1-64)" | sha256sum | cut
        // -c1-16
        let print = Fingerprint::of("c", &SecretId::new("sso-secret"), &Secret::new("value".into()));
        assert_eq!(print.as_str(), "a41c41bb4ac4d69d");
        assert_ne!(print, Fingerprint::of("d", &SecretId::new("sso-secret"), &Secret::new("value".into())));
    }
}
