//! The status on one screen: the verdict, its reasons, then each service.

mod clusters;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use indicatif::HumanBytes;

use crate::cli::output::findings_view::Notices;
use crate::cli::output::text::{Canvas, Tone, clean_line, columns, count, names, wrap};
use crate::plan::model::{Finding, Severity};
use crate::planner::shown::is_always_shown;
use crate::services::backup::age;
use crate::services::load_balancer::is_about_certificate;
use crate::status::{ClusterState, EtcdStatus, MemberStatus, PortStatus, Status, Verdict};

/// More differences are only counted, so that the status fits on one screen.
const DRIFT_LINES: usize = 8;
const LABEL: usize = 10;

/// The status as text, ending with a line end.
pub fn status_view(status: &Status, notices: &Notices, canvas: &Canvas) -> String {
    let view = View { status, notices, canvas };
    let mut text = String::new();
    view.verdict(&mut text);
    view.etcd(&mut text);
    view.external_etcd(&mut text);
    view.questdb(&mut text);
    view.kuboard(&mut text);
    view.clusters(&mut text);
    view.agents(&mut text);
    view.balancer(&mut text);
    view.backups(&mut text);
    view.hosts(&mut text);
    view.drift(&mut text);
    view.findings(&mut text);
    text
}

struct View<'a> {
    status: &'a Status,
    notices: &'a Notices,
    canvas: &'a Canvas,
}

impl View<'_> {
    fn verdict(&self, text: &mut String) {
        let (tone, word) = match self.status.verdict {
            Verdict::Healthy => (Tone::Good, "healthy"),
            Verdict::Degraded => (Tone::Warn, "degraded"),
            Verdict::Unknown => (Tone::Warn, "unknown"),
            Verdict::Down => (Tone::Bad, "down"),
        };
        let name = self.canvas.paint(Tone::Strong, &self.status.cluster);
        let _ = writeln!(text, "{name} is {}", self.canvas.paint(tone, word));
        for reason in &self.status.reasons {
            let lines = wrap(&clean_line(reason), self.canvas.width - 4);
            let _ = writeln!(text, "  - {}", lines.join("\n    "));
        }
        if let Some(who) = &self.status.running {
            text.push_str(&self.canvas.wrapped(&format!("`kuboard-ha up` is running: {}", clean_line(who))));
        }
        text.push('\n');
    }

    /// A row with a label and wrapped text.
    fn line(&self, text: &mut String, label: &str, line: &str) {
        // Further lines of a table row are indented more, so that they do not look like another row.
        let hang = if label.is_empty() && columns(line) > self.canvas.width - LABEL { 4 } else { 0 };
        let lines = wrap(line, self.canvas.width - LABEL - hang);
        let label = self.canvas.cell(Some(Tone::Strong), label, LABEL);
        let _ = writeln!(text, "{label}{}", lines.join(&format!("\n{}", " ".repeat(LABEL + hang))));
    }

    fn etcd(&self, text: &mut String) {
        let Some(etcd) = &self.status.etcd else { return };
        let quorum = &etcd.quorum;
        let healthy = format!("{} of {} healthy", quorum.healthy, count(quorum.voters, "member"));
        let line = match (etcd.verdict, quorum.can_lose) {
            (ClusterState::Fresh, _) => "does not exist yet".to_owned(),
            (ClusterState::Emptied, _) => {
                format!("{}: {healthy}; no user of Kuboard is left", self.canvas.paint(Tone::Bad, "emptied"))
            }
            (ClusterState::InterruptedBootstrap, _) => "its first start was interrupted".to_owned(),
            (ClusterState::Split, _) => {
                format!("{}: its members belong to different clusters", self.canvas.paint(Tone::Bad, "split"))
            }
            (ClusterState::Foreign, _) => {
                format!("{}: {healthy}; not built by kuboard-ha", self.canvas.paint(Tone::Bad, "foreign"))
            }
            (ClusterState::DataMissing, _) => {
                format!(
                    "{}: its disks are not mounted, or it was deleted",
                    self.canvas.paint(Tone::Bad, "data missing")
                )
            }
            (ClusterState::Stopped | ClusterState::LostQuorum, _) | (ClusterState::Unknown, Some(_)) => {
                format!(
                    "{}: {healthy}, {} needed",
                    self.canvas.paint(Tone::Bad, "no quorum"),
                    quorum.needed()
                )
            }
            (ClusterState::Formed, Some(0)) if quorum.voters == 1 => {
                format!("{healthy}; a single member survives no failure")
            }
            (ClusterState::Formed, Some(0)) => {
                format!("{healthy}; {}", self.canvas.paint(Tone::Warn, "survives no further failure"))
            }
            (ClusterState::Formed, Some(lose)) => {
                format!("{healthy}; survives {}", count(lose, "more failure"))
            }
            (ClusterState::Formed | ClusterState::Unknown, None) => {
                format!("{healthy}; unknown how many failures it survives")
            }
        };
        self.line(text, "etcd", &line);
        let wide = etcd.members.iter().map(|member| columns(&member.name)).max().unwrap_or(0);
        for member in &etcd.members {
            let (tone, word) = health(member.healthy);
            let mut row = vec![
                self.canvas.cell(None, &clean_line(&member.name), wide),
                self.canvas.cell(Some(tone), word, 9),
                self.facts_of(etcd, member),
            ];
            if let Some(why) = &member.why {
                row.push(clean_line(why));
            }
            row.retain(|cell| !cell.is_empty());
            self.line(text, "", &row.join("  "));
        }
    }

    fn external_etcd(&self, text: &mut String) {
        let Some(etcd) = &self.status.external_etcd else { return };
        let healthy = etcd.members.iter().filter(|member| member.healthy == Some(true)).count();
        let all = count(etcd.members.len(), "member");
        self.line(text, "etcd", &format!("{healthy} of {all} healthy; not managed by kuboard-ha"));
        for member in &etcd.members {
            let mut row = format!("{}  {}", member.address, self.health(member.healthy));
            if let Some(why) = &member.why {
                let _ = write!(row, "  {}", clean_line(why));
            }
            self.line(text, "", &row);
        }
    }

    fn facts_of(&self, etcd: &EtcdStatus, member: &MemberStatus) -> String {
        let mut words = Vec::new();
        if etcd.leader.as_deref() == Some(member.name.as_str()) {
            words.push("leader  ".to_owned());
        } else if member.learner == Some(true) {
            words.push("learner ".to_owned());
        } else if member.version.is_some() && etcd.leader.is_some() {
            words.push("follower".to_owned());
        }
        words.extend(member.version.clone());
        words.extend(member.db_bytes.map(|bytes| format!("{} of data", HumanBytes(bytes))));
        words.extend(member.raft_index.map(|index| format!("index {index}")));
        words.extend(member.alarms.iter().map(|alarm| self.canvas.paint(Tone::Bad, clean_line(alarm))));
        words.join("  ")
    }

    fn questdb(&self, text: &mut String) {
        let Some(questdb) = &self.status.questdb else {
            if self.status.kuboard.is_some() {
                self.line(text, "QuestDB", "none: audit is disabled");
            }
            return;
        };
        let mut line = format!("{} on {}", self.health(questdb.healthy), questdb.host);
        if let Some(version) = &questdb.version {
            let _ = write!(line, "  {version}");
        }
        if let Some(why) = &questdb.why {
            let _ = write!(line, ": {}", clean_line(why));
        }
        self.line(text, "QuestDB", &line);
    }

    fn kuboard(&self, text: &mut String) {
        let Some(kuboard) = &self.status.kuboard else { return };
        let healthy = kuboard.replicas.iter().filter(|replica| replica.healthy == Some(true)).count();
        let all = count(kuboard.replicas.len(), "replica");
        self.line(text, "Kuboard", &format!("{healthy} of {all} healthy; {}", kuboard.url));
        let wide = kuboard.replicas.iter().map(|replica| columns(replica.host.as_str())).max().unwrap_or(0);
        for replica in &kuboard.replicas {
            let (tone, word) = health(replica.healthy);
            let mut row = format!(
                "{}  {}  {}",
                self.canvas.cell(None, replica.host.as_str(), wide),
                self.canvas.cell(Some(tone), word, 9),
                replica.url
            );
            for extra in replica.image.iter().chain(&replica.why) {
                let _ = write!(row, "  {}", clean_line(extra));
            }
            self.line(text, "", &row);
        }
    }

    fn balancer(&self, text: &mut String) {
        let Some(balancer) = &self.status.load_balancer else {
            if self.status.kuboard.is_some() {
                self.line(text, "balancer", "none");
            }
            return;
        };
        let address = balancer.address;
        if !balancer.managed {
            return self.line(text, "balancer", &format!("{address}, not managed by kuboard-ha"));
        }
        if balancer.holders.is_empty() && balancer.healthy.is_none() {
            return self.line(text, "balancer", &format!("{address}, state unknown"));
        }
        let holder = match balancer.holders.as_slice() {
            [] => self.canvas.paint(Tone::Bad, "held by no host"),
            [holder] => format!("held by {holder}"),
            several => self.canvas.paint(Tone::Bad, format!("held by {}", names(several))),
        };
        let answers = match balancer.healthy {
            Some(true) => "answers",
            Some(false) if balancer.refuses => "refuses requests: the audit log is down",
            Some(false) => "does not answer",
            None => "unknown whether it answers",
        };
        if address.is_loopback() {
            let hosts = count(balancer.holders.len(), "host");
            self.line(text, "balancer", &format!("{address} on {hosts}, {answers}"));
        } else {
            self.line(text, "balancer", &format!("{address} {holder}, {answers}"));
        }
        self.forwarded_ports(text, &balancer.forward);
    }

    fn forwarded_ports(&self, text: &mut String, ports: &[PortStatus]) {
        let wide = ports.iter().map(|port| port.port.to_string().len()).max().unwrap_or(0);
        for port in ports {
            let answering = port.machines.iter().filter(|machine| machine.healthy == Some(true)).count();
            let mut row = format!(
                "{}  {answering} of {} answer",
                self.canvas.cell(None, &port.port.to_string(), wide),
                count(port.machines.len(), "machine")
            );
            let failing = port.machines.iter().filter(|machine| machine.healthy == Some(false));
            let failing: Vec<String> = failing
                .map(|machine| {
                    let why = machine.why.as_deref().unwrap_or("unknown reason");
                    format!("{}: {}", machine.machine, clean_line(why))
                })
                .collect();
            if !failing.is_empty() {
                let _ = write!(row, "; {}", self.canvas.paint(Tone::Warn, failing.join(", ")));
            }
            self.line(text, "", &row);
        }
    }

    fn backups(&self, text: &mut String) {
        let Some(backups) = &self.status.backups else { return };
        let line = match (backups.age, backups.problem()) {
            (_, Some(problem)) => self.canvas.paint(Tone::Warn, clean_line(&problem)),
            (Some(seconds), None) => {
                let failure = backups
                    .failure
                    .as_ref()
                    .map(|why| format!("; the last attempt failed: {}", clean_line(why)));
                format!(
                    "the newest is {} old; on {}{}",
                    age(seconds),
                    names(&backups.hosts),
                    failure.unwrap_or_default()
                )
            }
            (None, None) => match &backups.failure {
                Some(why) => format!("none yet: {}", clean_line(why)),
                None => "none yet".to_owned(),
            },
        };
        self.line(text, "backups", &line);
        for further in backups.further() {
            let summary = clean_line(&further.summary());
            let line = match further.problem() {
                Some(_) => self.canvas.paint(Tone::Warn, summary),
                None => summary,
            };
            self.line(text, "", &line);
        }
    }

    fn hosts(&self, text: &mut String) {
        let hosts = &self.status.hosts;
        let reached = hosts.values().filter(|host| host.reachable).count();
        let mut kinds: BTreeMap<String, usize> = BTreeMap::new();
        for host in hosts.values().filter(|host| host.reachable) {
            let arch = host.arch.map(|arch| arch.to_string()).unwrap_or_default();
            let kind = format!("{} {arch}", clean_line(host.os.as_deref().unwrap_or("unknown system")));
            *kinds.entry(kind.trim().to_owned()).or_default() += 1;
        }
        let kinds: Vec<String> = match kinds.len() {
            1 => kinds.into_keys().collect(),
            _ => kinds.into_iter().map(|(kind, number)| format!("{number} {kind}")).collect(),
        };
        let missing: Vec<_> =
            hosts.iter().filter(|(_, host)| !host.reachable).map(|(name, _)| name.as_str()).collect();
        let mut line = format!("{reached} of {} reachable", hosts.len());
        if !missing.is_empty() && reached > 0 {
            let _ = write!(line, ", {} {}", self.canvas.paint(Tone::Bad, "missing"), missing.join(" "));
        }
        if !kinds.is_empty() {
            let _ = write!(line, "; {}", kinds.join(", "));
        }
        self.line(text, "hosts", &line);
    }

    fn drift(&self, text: &mut String) {
        let drift = &self.status.drift;
        if drift.is_empty() {
            let is_blocked =
                self.status.findings.iter().any(|finding| self.status.is_separate_blocker(finding));
            let line = match (is_blocked, self.status.hosts.values().all(|host| host.reachable)) {
                (true, _) => "unknown: see the findings below",
                (false, false) => "none on the reachable hosts",
                (false, true) => "none",
            };
            return self.line(text, "drift", line);
        }
        let more = drift.len().saturating_sub(DRIFT_LINES);
        let line = format!("{} from the inventory; see `kuboard-ha plan`", count(drift.len(), "difference"));
        self.line(text, "drift", &line);
        if self.status.etcd.as_ref().is_some_and(|etcd| etcd.verdict == ClusterState::Fresh) {
            return;
        }
        let shown = &drift[..drift.len() - more];
        let host = shown.iter().map(|drift| columns(drift.host.as_str())).max().unwrap_or(0);
        let resource = shown.iter().map(|drift| columns(drift.resource.as_str())).max().unwrap_or(0).min(36);
        for drift in shown {
            let row = format!(
                "{}  {}  {}",
                self.canvas.cell(None, drift.host.as_str(), host),
                self.canvas.cell(None, &clean_line(drift.resource.as_str()), resource),
                clean_line(&drift.reason)
            );
            self.line(text, "", &row);
        }
        if more > 0 {
            self.line(text, "", &format!("and {more} more"));
        }
    }

    /// Prints findings that block, and those about the certificate or a public key. Others are only counted, so that the status fits on one
    /// screen.
    fn findings(&self, text: &mut String) {
        let is_shown = |finding: &&Finding| {
            self.status.is_separate_blocker(finding)
                || is_about_certificate(finding)
                || is_always_shown(finding)
        };
        let (shown, others): (Vec<&Finding>, Vec<&Finding>) =
            self.notices.findings.iter().partition(is_shown);
        let warnings = others.iter().filter(|finding| finding.severity == Severity::Warning).count();
        if warnings > 0 {
            self.line(text, "warnings", &format!("{warnings} new; see `kuboard-ha check`"));
        }
        let findings: Vec<Finding> = shown.into_iter().cloned().collect();
        let notices = Notices { findings, known: self.notices.known.clone() }.render(self.canvas);
        if !notices.is_empty() {
            let _ = write!(text, "\n{notices}");
        }
    }

    fn health(&self, healthy: Option<bool>) -> String {
        let (tone, word) = health(healthy);
        self.canvas.paint(tone, word)
    }
}

fn health(healthy: Option<bool>) -> (Tone, &'static str) {
    match healthy {
        Some(true) => (Tone::Good, "healthy"),
        Some(false) => (Tone::Bad, "unhealthy"),
        None => (Tone::Warn, "unknown"),
    }
}
