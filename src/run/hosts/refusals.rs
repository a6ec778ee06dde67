//! How often `--wait` repeats a login that a host has refused.
//!
//! By default, fail2ban bans an address at the fifth failed login within 10 min (`maxretry` and `findtime` in its jail.conf). So a host that
//! has just booted gets four attempts in that time. Any other host gets three, because the command before has usually failed once.

use std::time::Duration;

use tokio::time::Instant;

use crate::host::{HostError, HostErrorKind};
use crate::language::tr;

const AFTER_A_BOOT: &[Duration] = &[Duration::from_secs(30), Duration::from_secs(90)];
const OTHERWISE: &[Duration] = &[Duration::from_secs(60)];
const LATER: Duration = Duration::from_mins(10);

/// The failed logins on one host.
#[derive(Default)]
pub(super) struct Refusals {
    was_down: bool,
    count: usize,
    /// The last refusal, and the time of the next attempt.
    last: Option<(HostError, Instant)>,
}

impl Refusals {
    /// The last refusal, while no further attempt is due.
    pub fn pending(&self) -> Option<&HostError> {
        self.last.as_ref().filter(|(_, due)| Instant::now() < *due).map(|(error, _)| error)
    }

    /// Whether even a refused password gets another attempt. Before 24.2, cloud-init sets passwords after sshd has started.
    pub fn deserves_second_attempt(&self) -> bool {
        self.was_down && self.count == 1 && self.pending().is_some()
    }

    /// Records a failed attempt of a wait that ends at `deadline`, and returns the error to report.
    pub fn record(&mut self, error: HostError, deadline: Instant) -> HostError {
        match (error.kind, &self.last) {
            (HostErrorKind::Login, _) => {
                self.last = Some((error.clone(), self.next_attempt(deadline)));
                self.count += 1;
            }
            (kind, Some((refusal, _))) if !kind.may_be_up() => return maybe_banned(refusal, &error),
            (kind, _) => self.was_down |= !kind.may_be_up(),
        }
        error
    }

    /// The last of the early attempts is at the end of the wait, so that a late key is still found.
    fn next_attempt(&self, deadline: Instant) -> Instant {
        let (now, pauses) = (Instant::now(), if self.was_down { AFTER_A_BOOT } else { OTHERWISE });
        let due = now + pauses.get(self.count).copied().unwrap_or(LATER);

        if self.count <= pauses.len() && now < deadline { due.min(deadline) } else { due }
    }
}

fn maybe_banned(refusal: &HostError, error: &HostError) -> HostError {
    let message = tr!(
        "{refusal}. A later attempt could not connect ({error}), so the host may have banned this machine",
        "{refusal}。之后的尝试无法建立连接（{error}），主机可能已封禁本机"
    );
    let hint = tr!(
        "{}\nby default, a fail2ban ban ends after 10 min. To see the bans, run on the host's console:\n  fail2ban-client status sshd",
        "{}\nfail2ban 的封禁默认在 10 分钟后解除。在主机的控制台上查看：\n  fail2ban-client status sshd",
        refusal.hint.as_deref().unwrap_or_default()
    );
    HostError::new(error.kind, message).hint(hint.trim_start())
}
