//! The script that copies backups to another place, with rclone and age. The lab tests it with SFTP and S3.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

const SCRIPT: &str = include_str!("../../golden/backup/copy.sh");
const RECIPIENT: &str = "age16mc9ywxyyunsuvz5cs64c47jntfaxhc29mlpaz54usrdtgtv94fsmy9ufe";
const PASSWORD: &str = "poison-password";

/// Two etcd hosts that copy their backups to the same folder.
struct Site(tempfile::TempDir);

impl Site {
    fn new() -> Self {
        let site = Self(tempfile::tempdir().unwrap());
        for host in ["a", "b"] {
            fs::create_dir_all(site.path(host).join("secrets")).unwrap();
            fs::create_dir_all(site.path(host).join("backups")).unwrap();
            site.configure(host, "type = local");
        }
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn configure(&self, host: &str, storage: &str) {
        fs::write(self.path(host).join("secrets/rclone-config"), format!("[s3]\n{storage}\n")).unwrap();
    }

    /// `20261217T055600Z`, this many hours ago.
    fn time(hours: u32) -> String {
        let time =
            Command::new("date").args(["-u", "-d", &format!("-{hours} hours"), "+%Y%m%dT%H%M%SZ"]).output();
        String::from_utf8(time.unwrap().stdout).unwrap().trim().to_owned()
    }

    fn back_up(&self, host: &str, hours: u32, users: u32) {
        let backup = self.path(host).join(format!("backups/{}-{host}", Self::time(hours)));
        fs::create_dir(&backup).unwrap();
        fs::write(backup.join("info"), format!("users {users}\n")).unwrap();
    }

    /// Runs the script on a host. Returns its error.
    fn copy(&self, host: &str, arguments: &[&str]) -> String {
        let script = SCRIPT
            .replace("state=/var/lib/kuboard-ha/kuboard", &format!("state='{}'", self.path(host).display()))
            .replace("s3:bucket/kuboard", &format!("s3:{}", self.path("copies").display()))
            .replace("age1recipient", RECIPIENT);
        let output = Command::new("dash").args(["-c", &script, "copy"]).args(arguments).output().unwrap();
        String::from_utf8(output.stderr).unwrap()
    }

    /// The hosts of the copies, the newest first, with what follows in their names.
    fn copies(&self) -> Vec<String> {
        let files = fs::read_dir(self.path("copies")).unwrap();
        let mut names: Vec<String> =
            files.map(|file| file.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names.iter().rev().map(|name| name.split_once("Z-").unwrap().1.replace(".tar.age", "")).collect()
    }
}

#[test]
#[ignore = "needs rclone and age"]
fn one_host_copies_and_another_takes_over() {
    let site = Site::new();
    site.back_up("a", 6, 3);
    assert_eq!(site.copy("a", &[]), "");
    assert_eq!(site.copies(), ["a"]);
    // The copy is older than the interval, and the first host is down.
    site.back_up("b", 2, 3);
    assert_eq!(site.copy("b", &[]), "");
    assert_eq!(site.copies(), ["b", "a"]);
    // Now there is a new copy.
    site.back_up("a", 0, 3);
    assert_eq!(site.copy("a", &[]), "");
    assert_eq!(site.copies(), ["b", "a"]);
    assert_eq!(site.copy("a", &["now"]), "");
    assert_eq!(site.copies(), ["a", "b", "a"]);
}

#[test]
#[ignore = "needs rclone and age"]
fn the_last_copy_with_users_is_never_deleted() {
    let site = Site::new();
    for (hours, users) in [(2000, 3), (1500, 3), (1000, 0)] {
        site.back_up("a", hours, users);
        assert_eq!(site.copy("a", &["now"]), "");
    }
    assert_eq!(
        site.copies(),
        ["a"],
        "the second one replaces the first, and the third is older than five weeks"
    );
    site.back_up("a", 0, 0);
    assert_eq!(site.copy("a", &["now"]), "");
    assert_eq!(site.copies(), ["a.no-users", "a"]);
}

#[test]
#[ignore = "needs rclone and age"]
fn failures_are_recorded_without_passwords() {
    let site = Site::new();
    site.back_up("a", 0, 3);
    site.configure(
        "a",
        &format!("type = s3\naccess_key_id = lab\nendpoint = http://127.0.0.1:9/{PASSWORD}\nsecret_access_key = {PASSWORD}"),
    );
    let error = site.copy("a", &[]);
    let recorded = fs::read_to_string(site.path("a/backups/copy-failed")).unwrap();
    assert!(
        error.contains("connection refused") && recorded.contains(&format!("\nreason {error}")),
        "{recorded}"
    );
    assert!(!recorded.contains(PASSWORD), "{recorded}");
    site.configure("a", "type = local");
    assert_eq!(site.copy("a", &[]), "");
    assert!(!site.path("a/backups/copy-failed").exists());
}
