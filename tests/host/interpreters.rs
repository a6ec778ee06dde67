//! The shells in which the tests of `steps` and `pgwire` run their scripts.

use std::process::Command;

type Shell = &'static [&'static str];

/// On Debian and Ubuntu, this is dash.
const SH: Shell = &["sh"];
const BASH: Shell = &["bash", "--posix"];
const BUSYBOX: Shell = &["busybox", "sh"];
pub const ALL: [Shell; 3] = [SH, BASH, BUSYBOX];

const USE_BUSYBOX: &str = "KUBOARD_HA_TEST_BUSYBOX";

/// The shells that every system has, or busybox in the child process of the test below.
pub fn selected() -> &'static [Shell] {
    if std::env::var_os(USE_BUSYBOX).is_some() { &[BUSYBOX] } else { &[SH, BASH] }
}

#[test]
#[ignore = "needs busybox"]
fn scripts_also_work_in_busybox() {
    for module in ["steps::", "pgwire::"] {
        let mut tests = Command::new(std::env::current_exe().unwrap());
        let output = tests.arg(module).env(USE_BUSYBOX, "1").output().unwrap();
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success() && !report.contains(" 0 passed"), "{USE_BUSYBOX}=1:{report}");
    }
}
