//! Which backups are deleted.

use super::{Scratch, in_every_shell};

const FUNCTIONS: &str = include_str!("../../../src/services/backup/retention.sh");

#[test]
fn fewer_and_fewer_backups_are_kept() {
    in_every_shell(|scratch| {
        // All of one day, then the newest of each day.
        assert_eq!(expired(scratch, "1 7 13 19 25 31 37 49", ""), "49 31");
        // The newest of each week, until five weeks have passed.
        assert_eq!(expired(scratch, "169 193 217 337 505 673 841", ""), "841 337 217");
        assert_eq!(expired(scratch, "1 900 1000", "1000"), "900");
        // At most three in one run.
        assert_eq!(expired(scratch, "900 901 902 903", ""), "903 902 901");
    });
}

/// The backups that are deleted, by their age in hours at noon, if three more are new. `kept` must not be deleted.
fn expired(scratch: &Scratch, hours: &str, kept: &str) -> String {
    let script = format!(
        "date() {{ echo 1797508800; }}\nkeep=35 in_use=\n{FUNCTIONS}
        catalog=$(for age in 0 0 0 {hours}; do echo $((1797508800 - age * 3600)) 0 2 9 snapshot data scheduled $age $age; done)
        expired \"$catalog\" '{kept}'"
    );
    scratch.run(&script).unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
}
