//! Which backups are deleted.

use super::{Scratch, in_every_shell};

const FUNCTIONS: &str = include_str!("../../../src/services/backup/retention.sh");

#[test]
fn fewer_and_fewer_backups_are_kept() {
    in_every_shell(|scratch| {
        // All of one day, then the newest of each day.
        assert_eq!(expired(scratch, "1 7 13 19 25 31 37 49", ""), "31 49");
        // The newest of each week, until five weeks have passed.
        assert_eq!(expired(scratch, "169 193 217 337 505 673 841", ""), "217 337 841");
        // The newest one with users.
        assert_eq!(expired(scratch, "1 900 1000", "1000"), "900");
    });
}

/// The backups that are deleted, by their age in hours at noon. `kept` must not be deleted.
fn expired(scratch: &Scratch, hours: &str, kept: &str) -> String {
    let script = format!(
        "date() {{ echo 1797508800; }}\n{FUNCTIONS}
        for age in {hours}; do echo $((1797508800 - age * 3600)) $age; done | expired 35 '{kept}'"
    );
    scratch.run(&script).unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
}
