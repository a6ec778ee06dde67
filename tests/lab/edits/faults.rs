//! Breaks a running cluster before a round of edits.

use serde_json::Value;
use world::edits::walk::{Fault, HAND_EDIT, Round, Start};

use crate::lab::Lab;
use crate::poll::until;

/// What a round has broken.
pub struct Breakage<'l> {
    lab: &'l Lab,
    fault: Option<Fault>,
    hosts: Vec<String>,
    /// The unit or the file, as `faults.sh` has printed it.
    part: String,
}

impl<'l> Breakage<'l> {
    /// Causes the fault with which a round begins, if it has one.
    pub fn cause(lab: &'l Lab, round: &Round, running: &Value) -> Self {
        let mut breakage = Self { lab, fault: None, hosts: Vec::new(), part: String::new() };
        let Start::Broken(fault) = round.start else { return breakage };
        (breakage.fault, breakage.hosts) = (Some(fault), round.victims(running));

        breakage.part = breakage.run(&format!("{fault:?} {} '{HAND_EDIT}'", round.part));
        eprintln!("  {fault:?} on {:?} {}", breakage.hosts, breakage.part);
        if fault == Fault::FailingLogins {
            await_failing_logins(lab, &breakage.hosts);
        }
        breakage
    }

    pub fn let_logins_recover(&self) {
        if self.fault == Some(Fault::FailingLogins) {
            self.run("Recover");
        }
    }

    /// Follows the hint of `file.edited`.
    pub fn delete_kept_edits(&self) {
        if self.fault == Some(Fault::EditedFile) {
            self.run(&format!("DeleteKept {}", self.part));
        }
    }

    fn run(&self, arguments: &str) -> String {
        let script = format!("set -- {arguments}\n{}", include_str!("faults.sh"));
        self.lab.exec_all(&self.hosts, &script).into_values().next().unwrap_or_default().trim().to_owned()
    }
}

pub fn await_failing_logins(lab: &Lab, replicas: &[impl AsRef<str>]) {
    let asks = "curl -s \"$(docker port kuboard 80)/sso/healthz\" | grep 'Health check failed'";
    for host in replicas {
        until("the replica reports that logins fail", || lab.try_exec(host.as_ref(), asks));
    }
}
