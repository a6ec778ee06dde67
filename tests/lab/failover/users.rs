//! Users who start five logins per second through the floating address.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use super::PATIENCE;
use crate::checks::login;
use crate::lab::Lab;

pub const INTERVAL: Duration = Duration::from_millis(200);

/// Runs `event` while users log in. Returns when each failed login was sent, in order.
pub fn failed_logins(lab: &Lab, event: impl FnOnce()) -> Vec<Instant> {
    let is_over = AtomicBool::new(false);
    let failed = Mutex::new(Vec::new());
    let user = || {
        let sent = Instant::now();
        if login(&lab.floating(), PATIENCE).is_err() {
            failed.lock().unwrap().push(sent);
        }
    };

    let result = thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Ordering::SeqCst) {
                scope.spawn(user);
                thread::sleep(INTERVAL);
            }
        });
        let result = catch_unwind(AssertUnwindSafe(event));
        is_over.store(true, Ordering::SeqCst);
        result
    });
    result.unwrap_or_else(|panic| resume_unwind(panic));

    let mut failed = failed.into_inner().unwrap();
    failed.sort();
    failed
}
