//! `backup`.

use crate::codes::EXAMPLE_RECIPIENT;
use crate::inventory::problem::ValueError;
use crate::inventory::read::{Reading, SectionReader};
use crate::inventory::scalar;
use crate::inventory::{BackupSettings, OffSiteFolder};
use crate::language::{choose, tr};

/// The key in the README of age, which many guides repeat.
const EXAMPLE_KEY: &str = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";

/// Reads the section.
pub(super) fn backup(reading: Reading<'_>, section: SectionReader<'_>) -> BackupSettings {
    let every = section.value_or("every", interval, 6);
    let keep = section.value_or("keep", |text| period("backups", text), 35);
    let encrypt_to = section.value("encrypt_to", scalar::line);
    let copy_to = section.section("copy_to").and_then(off_site_folder);
    let audit_log = section.flag("audit_log", false);
    let settings = BackupSettings { every, keep, encrypt_to, copy_to, audit_log };

    if settings.encrypt_to.is_some() && settings.recipient().is_none() {
        // It may be the private key.
        reading.report.problem_with_secret(
            section.at("encrypt_to"),
            choose("backup.encrypt_to is not a public key of age", "backup.encrypt_to 不是 age 公钥"),
            choose("write the public key that `age-keygen` prints, `age1…`. Never write the private key into the inventory", "请填写 `age-keygen` 输出的公钥 `age1…`。切勿把私钥写进清单"),
        );
    } else if settings.copy_to.is_some() && settings.encrypt_to.is_none() {
        reading.report.problem(
            section.at("copy_to"),
            choose("backup.copy_to needs backup.encrypt_to, because a backup opens every imported cluster", "备份可以访问所有已导入的集群，所以 backup.copy_to 需要 backup.encrypt_to"),
            choose("create a key with `age-keygen -o key.txt`, keep that file in a safe place, and write its public key: `encrypt_to: age1…`", "用 `age-keygen -o key.txt` 生成密钥，妥善保管该文件，再填写公钥：`encrypt_to: age1…`"),
        );
    } else if settings.copy_to.is_some() && settings.is_post_quantum() {
        reading.report.problem(
            section.at("encrypt_to"),
            "the hosts cannot encrypt for this key: it needs age 1.3, and distributions have older versions",
            "write a key that `age-keygen` creates without `-pq`, or remove `copy_to`",
        );
    }

    if settings.encrypt_to.as_deref() == Some(EXAMPLE_KEY) {
        reading.report.advise(
            section.at("encrypt_to"),
            EXAMPLE_RECIPIENT,
            tr!(
                "backup.encrypt_to is a public example: you cannot open the copies, but a stranger may",
                "backup.encrypt_to 是公开的示例公钥：你无法解密这些备份，陌生人却可能可以"
            ),
            tr!(
                "create your own key, and write its public key:\n  age-keygen -o key.txt",
                "请生成自己的密钥，并填写它的公钥：\n  age-keygen -o key.txt"
            ),
        );
    }

    section.report_unknown_keys();
    settings
}

/// Reads `copy_to`.
fn off_site_folder(section: SectionReader<'_>) -> Option<OffSiteFolder> {
    let hint =
        "write the name of a storage in the configuration of rclone, and a folder: `s3:bucket/kuboard`";
    let rclone = section.required_value("rclone", storage, hint);
    let config = section.secret("config");
    if section.node("config").is_none() {
        section.missing("config", "create it with `rclone config`, and write `config: { file: PATH }`");
    }
    section.report_unknown_keys();
    Some(OffSiteFolder { rclone: rclone?, config: config? })
}

/// Parses a remote such as `s3:bucket/kuboard`. Without a name, as in `:s3,secret_access_key=…:bucket`, it would contain passwords.
fn storage(text: &str) -> Result<String, ValueError> {
    let text = scalar::line(text)?;
    match text.split_once(':') {
        Some((name, _)) if is_storage_name(name) => Ok(text.trim_end_matches('/').to_owned()),
        _ => Err(ValueError::new(
            "the value has no name of a storage",
            "write the name of a storage in the configuration of rclone, and a folder: `s3:bucket/kuboard`",
        )),
    }
}

fn is_storage_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.'))
}

/// The hours in `6h` or `1d`.
fn interval(text: &str) -> Result<usize, ValueError> {
    let hours = if text == "1d" { Some(24) } else { text.strip_suffix('h').and_then(scalar::whole) };
    hours.filter(|hours| (1..=24).contains(hours) && 24 % hours == 0).ok_or_else(|| {
        let hint = "write `1h`, `2h`, `3h`, `4h`, `6h`, `8h`, `12h` or `1d`";
        ValueError::new(format!("backups cannot be taken every `{text}`"), hint)
    })
}

/// The days in `14d` or `5w`.
pub(super) fn period(what: &str, text: &str) -> Result<usize, ValueError> {
    let days = text.strip_suffix('d').and_then(scalar::whole::<usize>);
    let weeks = text.strip_suffix('w').and_then(scalar::whole::<usize>);
    days.or_else(|| weeks?.checked_mul(7)).filter(|days| (1..=3660).contains(days)).ok_or_else(|| {
        let hint = "write a whole number of days or weeks, at most 10 years: `14d`, `5w`";
        ValueError::new(format!("{what} cannot be kept for `{text}`"), hint)
    })
}
