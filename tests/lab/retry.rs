//! Allows the retry of a lab only if its first attempt failed by being too slow. The retry needs a permit, so it cannot hide lost data,
//! any other failed assertion or a crash.

use std::any::Any;
use std::path::{Path, PathBuf};

/// Starts the message of a failure that a busy machine can cause: the result is correct, but it took too long.
pub const TOO_SLOW: &str = "too slow:";

/// Whether the message of a panic starts with [`TOO_SLOW`].
pub fn is_too_slow(panic: &(dyn Any + Send)) -> bool {
    panic.downcast_ref::<String>().is_some_and(|message| message.starts_with(TOO_SLOW))
}

/// A file that an attempt leaves for the next one.
pub struct Permit(PathBuf);

impl Permit {
    pub fn of(lab: &str) -> Self {
        Self(Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{lab}.may-retry")))
    }

    pub fn grant(&self) {
        std::fs::write(&self.0, "").unwrap();
    }

    /// Fails the test if it is a retry without a permit.
    pub fn check(&self) {
        let attempt = std::env::var("NEXTEST_ATTEMPT").map_or(1, |number| number.parse().unwrap());
        assert!(self.admits(attempt), "not retried: the first attempt found a fault. See its output");
    }

    fn admits(&self, attempt: u32) -> bool {
        let was_granted = std::fs::remove_file(&self.0).is_ok();
        attempt == 1 || was_granted
    }
}

#[test]
fn retry_needs_a_permit_from_the_attempt_before_it() {
    let folder = tempfile::tempdir().unwrap();
    let permit = Permit(folder.path().join("permit"));
    assert!(permit.admits(1) && !permit.admits(2));
    permit.grant();
    assert!(permit.admits(2) && !permit.admits(3));
    permit.grant();
    assert!(permit.admits(1) && !permit.admits(2), "the permit of an earlier run does not count");
}

#[test]
fn only_a_duration_is_too_slow() {
    let failure = |message: String| std::panic::catch_unwind(|| panic!("{message}")).unwrap_err();
    assert!(is_too_slow(&*failure(format!("{TOO_SLOW} status took 6 s"))));
    assert!(!is_too_slow(&*failure(format!("3 acknowledged writes are lost\n{TOO_SLOW}"))));
}
