//! The settings of `backup`.

use serde::Serialize;

use super::model::SecretSource;
use crate::language::Text;

/// The key in the README of age, which many guides repeat.
const EXAMPLE_KEY: &str = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
pub(crate) const EXAMPLE_KEY_PROBLEM: Text = Text(
    "backup.encrypt_to is a published example key: you cannot decrypt the off-site copies, but someone else might",
    "backup.encrypt_to 是公开的示例公钥：你无法解密异地备份，别人却有可能解密",
);
pub(crate) const EXAMPLE_KEY_HINT: Text = Text(
    "create your own key, and specify its public key:\n  age-keygen -o key.txt",
    "请生成自己的密钥，并填写它的公钥：\n  age-keygen -o key.txt",
);

/// The backups of etcd.
#[derive(Clone, Debug, Serialize)]
pub struct BackupSettings {
    /// The hours between two backups on each etcd host. A day is a multiple of it.
    pub every: usize,
    /// The days until a backup is deleted.
    pub keep: usize,
    /// The public key of age for copies outside of the hosts: `age1…`.
    pub encrypt_to: Option<String>,
    /// Where the hosts copy their backups to.
    pub copy_to: Option<OffSiteFolder>,
    /// Whether QuestDB's host also backs up the audit log.
    pub audit_log: bool,
}

/// A folder that rclone can write to.
#[derive(Clone, Debug, Serialize)]
pub struct OffSiteFolder {
    /// `s3:bucket/kuboard`: the name of a storage in the configuration, and the folder there.
    pub rclone: String,
    /// The configuration of rclone, which contains passwords.
    pub config: SecretSource,
}

impl OffSiteFolder {
    /// The name of the storage in the configuration.
    pub fn storage(&self) -> &str {
        self.rclone.split(':').next().unwrap_or_default()
    }
}

impl BackupSettings {
    /// For whom copies are encrypted; `None` also if the key is not valid.
    #[expect(deprecated, reason = "most versions of age create only these keys")]
    pub fn recipient(&self) -> Option<Box<dyn age::Recipient + Send>> {
        let key = self.encrypt_to.as_deref()?;
        if let Ok(recipient) = key.parse::<age::x25519::Recipient>() {
            return Some(Box::new(recipient));
        }
        Some(Box::new(key.parse::<age::pq::Recipient>().ok()?))
    }

    pub(crate) fn has_example_key(&self) -> bool {
        self.encrypt_to.as_deref().is_some_and(|key| key.eq_ignore_ascii_case(EXAMPLE_KEY))
    }

    /// Whether only age 1.3 or later can encrypt for the key.
    pub fn is_post_quantum(&self) -> bool {
        self.encrypt_to.as_deref().is_some_and(|key| key.parse::<age::pq::Recipient>().is_ok())
    }
}
