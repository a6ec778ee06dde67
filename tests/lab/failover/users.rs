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

#[derive(Default)]
pub struct Users {
    is_over: AtomicBool,
    failed: Mutex<Vec<Instant>>,
}

impl Users {
    /// Runs `event` while users log in. Returns when each failed login was sent, in order.
    pub fn log_in_during(lab: &Lab, event: impl FnOnce(&Self)) -> Vec<Instant> {
        let users = Self::default();
        let user = || {
            let sent = Instant::now();
            if login(&lab.floating(), PATIENCE).is_err() {
                users.failed.lock().unwrap().push(sent);
            }
        };

        let result = thread::scope(|scope| {
            scope.spawn(|| {
                while !users.is_over.load(Ordering::SeqCst) {
                    scope.spawn(user);
                    thread::sleep(INTERVAL);
                }
            });
            let result = catch_unwind(AssertUnwindSafe(|| event(&users)));
            users.is_over.store(true, Ordering::SeqCst);
            result
        });
        result.unwrap_or_else(|panic| resume_unwind(panic));
        users.failed()
    }

    /// The same so far.
    pub fn failed(&self) -> Vec<Instant> {
        let mut failed = self.failed.lock().unwrap().clone();
        failed.sort();
        failed
    }
}

pub fn failed_logins(lab: &Lab, event: impl FnOnce()) -> Vec<Instant> {
    Users::log_in_during(lab, |_| event())
}
