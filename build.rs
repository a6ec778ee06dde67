//! Adds the commit to `--version`, and sets `cfg(dev_profile)` for checks that a release leaves out.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let is_release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    println!("cargo::rustc-check-cfg=cfg(dev_profile)");
    if !is_release {
        println!("cargo::rustc-cfg=dev_profile");
    }

    // Otherwise each commit would compile all tests again.
    let commit = packaged_commit().or_else(|| is_release.then(checked_out_commit)?);
    let suffix = commit.map(|commit| format!(" ({commit:.8})")).unwrap_or_default();
    println!("cargo::rustc-env=KUBOARD_HA_VERSION={}{suffix}", env!("CARGO_PKG_VERSION"));
}

/// `cargo package` writes this file.
fn packaged_commit() -> Option<String> {
    let text = std::fs::read_to_string(".cargo_vcs_info.json").ok()?;
    Some(text.split_once("\"sha1\"")?.1.split('"').nth(1)?.to_owned())
}

/// `None` for sources that only lie inside another repository.
fn checked_out_commit() -> Option<String> {
    let output = Command::new("git").args(["rev-parse", "HEAD", "--git-path", "logs/HEAD"]).output().ok();
    let text = String::from_utf8(
        output.filter(|output| output.status.success() && Path::new(".git").exists())?.stdout,
    )
    .ok()?;
    let (commit, log) = text.trim().split_once('\n')?;
    println!("cargo::rerun-if-changed={log}");
    Some(commit.to_owned())
}
