//! Waits for a condition by polling.

use std::time::{Duration, Instant};

/// Ends a test that would wait for ever. It is far above every real wait, so the speed of this machine decides nothing.
pub const LIMIT: Duration = Duration::from_mins(4);
/// Time between two attempts. Most attempts start a process on a host, and all hosts share this machine's cores.
const PAUSE: Duration = Duration::from_millis(300);
/// The same for attempts that observe all hosts, which keeps both cores busy.
const LONG_PAUSE: Duration = Duration::from_millis(1500);

/// Calls `ask` until it succeeds. After [`LIMIT`], the test fails with the last error.
pub fn until<T>(what: &str, ask: impl FnMut() -> Result<T, String>) -> T {
    poll(PAUSE, what, ask)
}

/// Like [`until`], for attempts that run the program.
pub fn until_slowly<T>(what: &str, ask: impl FnMut() -> Result<T, String>) -> T {
    poll(LONG_PAUSE, what, ask)
}

fn poll<T>(pause: Duration, what: &str, mut ask: impl FnMut() -> Result<T, String>) -> T {
    let started = Instant::now();
    loop {
        match ask() {
            Ok(answer) => return answer,
            Err(why) if started.elapsed() >= LIMIT => {
                panic!("timed out after {} s. Expected: {what}. Last error: {why}", LIMIT.as_secs())
            }
            Err(_) => std::thread::sleep(pause),
        }
    }
}
