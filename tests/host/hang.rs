//! The time limit for everything that must succeed. It only ends a test that hangs, so a busy machine does not reach it.

use std::time::{Duration, Instant};

pub const SECONDS: u64 = 120;
pub const LIMIT: Duration = Duration::from_secs(SECONDS);

/// Blocks until the condition holds.
#[track_caller]
pub fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let started = Instant::now();
    while !holds() {
        assert!(started.elapsed() < LIMIT, "timed out, waiting until {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}
