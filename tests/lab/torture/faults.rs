//! Faults that the torture test injects into a run, its connections and its hosts.

use std::thread::Scope;
use std::time::Duration;

use crate::lab::Lab;
use crate::net;
use crate::poll::until;
use crate::tool::Running;
use world::seed::Seed;

/// A fault at some point of a run.
#[derive(Clone, Debug)]
pub struct Fault {
    pub kind: Kind,
    /// The affected host, if the kind affects one host.
    pub host: String,
    /// Whether `up` is killed at the same moment, for kinds that do not end it.
    pub with_kill: bool,
    /// How long the fault lasts, for kinds that end after a while.
    pub duration: Duration,
}

/// In the order of the report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// SIGKILL to `up`.
    Killed,
    /// SIGKILL to `up`; the next run comes from another machine with a new folder, no cache and no connections.
    Moved,
    /// TERM, INT or HUP to `up`.
    Signal,
    /// SIGKILL to the ssh processes for one host; with a bastion, for all hosts.
    Cut,
    /// SIGKILL to everything that runs for `up` on a host during a step, as the kernel does when memory runs out.
    Step,
    /// Power failure of one host, which boots again at once.
    Power,
    /// Power failure of all hosts, which boot again at once.
    Blackout,
    /// One host hangs for some seconds.
    Paused,
    /// One host has no network for some seconds.
    Unplugged,
    /// The disk of one host is full for some seconds.
    Full,
}

impl Kind {
    /// The name in the report.
    pub fn title(self) -> &'static str {
        match self {
            Self::Killed => "up killed (SIGKILL)",
            Self::Moved => "up killed, continued from another machine",
            Self::Signal => "up stopped by a signal (TERM, INT, HUP)",
            Self::Cut => "ssh killed",
            Self::Step => "a step killed on its host",
            Self::Power => "power failure of a host",
            Self::Blackout => "power failure of all hosts",
            Self::Paused => "a host hangs",
            Self::Unplugged => "a host without network",
            Self::Full => "full disk of a host",
        }
    }

    /// The frequency of each kind in percent.
    const FREQUENCY: [(Self, usize); 10] = [
        (Self::Killed, 30),
        (Self::Moved, 8),
        (Self::Signal, 6),
        (Self::Cut, 12),
        (Self::Step, 10),
        (Self::Power, 8),
        (Self::Blackout, 4),
        (Self::Paused, 6),
        (Self::Unplugged, 6),
        (Self::Full, 10),
    ];
}

/// Kills every process that holds the lease: the shell, the step and its children. Fails if there is none.
const KILL: &str = "all=$(find /proc/[0-9]*/fd -lname '/var/lib/kuboard-ha/*/lease' 2>/dev/null | cut -d/ -f3 | sort -u); \
                    [ -n \"$all\" ] && { kill -KILL $all 2>/dev/null || :; }";
const SIGNALS: [&str; 3] = ["TERM", "INT", "HUP"];

impl Fault {
    /// Only SIGKILL to `up`.
    pub fn killed() -> Self {
        Self { kind: Kind::Killed, host: String::new(), with_kill: false, duration: Duration::ZERO }
    }

    /// A random fault.
    pub fn random(random: &mut Seed, hosts: &[String]) -> Self {
        let mut place = random.below(100);
        let kind = Kind::FREQUENCY
            .into_iter()
            .find(|(_, percent)| {
                let here = place < *percent;
                place = place.wrapping_sub(*percent);
                here
            })
            .map_or(Kind::Killed, |(kind, _)| kind);
        let host = hosts[random.below(hosts.len())].clone();
        let (with_kill, duration) =
            (random.below(2) == 0, Duration::from_millis(500 * (1 + random.below(8) as u64)));
        Self { kind, host, with_kill, duration }
    }

    /// Moves the fault to another host if an earlier fault of the same run may still affect this host. If all hosts are
    /// affected, it becomes a plain SIGKILL to `up`.
    pub fn without_overlap(self, earlier: &[Self], hosts: &[String]) -> Self {
        let permanent =
            |kind| !matches!(kind, Kind::Killed | Kind::Moved | Kind::Signal | Kind::Cut | Kind::Step);
        if !permanent(self.kind) && self.kind != Kind::Step {
            return self;
        }
        let is_hit = |host: &&String| {
            earlier.iter().any(|fault| {
                fault.kind == Kind::Blackout
                    || permanent(fault.kind) && (self.kind == Kind::Blackout || fault.host == **host)
            })
        };
        let from = hosts.iter().position(|host| *host == self.host).unwrap_or_default();
        let free = hosts.iter().cycle().skip(from).take(hosts.len()).find(|host| !is_hit(host));
        match free {
            Some(host) => Self { host: host.clone(), ..self },
            None => Self { kind: Kind::Killed, ..self },
        }
    }

    /// Whether this fault ends the run.
    pub fn ends_run(&self) -> bool {
        match self.kind {
            Kind::Killed | Kind::Moved | Kind::Signal => true,
            Kind::Cut | Kind::Step => false,
            Kind::Power | Kind::Blackout | Kind::Paused | Kind::Unplugged | Kind::Full => self.with_kill,
        }
    }

    /// Whether `up` is killed in addition to a fault of a host.
    fn kills_too(&self) -> bool {
        self.ends_run() && !matches!(self.kind, Kind::Killed | Kind::Moved | Kind::Signal)
    }

    /// The signal for `up`.
    pub fn signal(&self) -> &'static str {
        SIGNALS[usize::try_from(self.duration.as_millis() / 500).unwrap_or(0) % SIGNALS.len()]
    }

    /// Injects the fault. If it lasts for a while, a thread of this scope ends it. Returns whether something other than `up`
    /// was killed.
    pub fn inject<'scope>(
        &self,
        lab: &'scope Lab,
        up: &mut Running,
        scope: &'scope Scope<'scope, '_>,
    ) -> bool {
        let mut killed = matches!(self.kind, Kind::Power | Kind::Blackout);
        match self.kind {
            Kind::Killed | Kind::Moved => up.kill(),
            Kind::Signal => up.signal(self.signal()),
            Kind::Cut => killed = cut(lab, lab.address(&self.host)),
            // Steps run only while the lease is held.
            Kind::Step => killed = lab.try_exec(&self.host, KILL).is_ok(),
            Kind::Blackout => {
                let all: Vec<&str> = lab.hosts.keys().map(String::as_str).collect();
                lab.hosts_do("kill", &all);
                for host in all {
                    schedule(lab, host, "start", Duration::ZERO, scope);
                }
            }
            Kind::Power => {
                lab.hosts_do("kill", &[&self.host]);
                schedule(lab, &self.host, "start", Duration::ZERO, scope);
            }
            Kind::Paused => {
                lab.hosts_do("pause", &[&self.host]);
                schedule(lab, &self.host, "unpause", self.duration, scope);
            }
            Kind::Unplugged => {
                lab.hosts_do("cut", &[&self.host]);
                schedule(lab, &self.host, "mend", self.duration, scope);
            }
            Kind::Full => {
                lab.hosts_do("fill", &[&self.host]);
                schedule(lab, &self.host, "free", 2 * self.duration, scope);
            }
        }
        if self.kills_too() {
            up.kill();
        }
        killed
    }

    /// After the run: waits until a host that lost power accepts connections.
    pub fn wait(&self, lab: &Lab) {
        for (host, address) in &lab.hosts {
            let is_hit = self.kind == Kind::Blackout || self.kind == Kind::Power && self.host == *host;
            if is_hit {
                until(&format!("{host} accepts SSH connections"), || net::connect(address, 22).map(drop));
            }
        }
    }

    /// One line for the report.
    pub fn describe(&self) -> String {
        let seconds = self.duration.as_secs_f64();
        let what = match self.kind {
            Kind::Killed => "SIGKILL".to_owned(),
            Kind::Moved => "SIGKILL, then another machine".to_owned(),
            Kind::Signal => format!("SIG{}", self.signal()),
            Kind::Cut => format!("ssh to {} killed", self.host),
            Kind::Step => format!("step on {} killed", self.host),
            Kind::Power => format!("power failure of {}", self.host),
            Kind::Blackout => "power failure of all hosts".to_owned(),
            Kind::Paused => format!("{} hangs for {seconds} s", self.host),
            Kind::Unplugged => format!("{} without network for {seconds} s", self.host),
            Kind::Full => format!("the disk of {} full for {} s", self.host, 2.0 * seconds),
        };
        if self.kills_too() { format!("{what}, and SIGKILL") } else { what }
    }
}

/// Runs a lab command on a host after a delay.
fn schedule<'scope>(
    lab: &'scope Lab,
    host: &str,
    action: &'static str,
    delay: Duration,
    scope: &'scope Scope<'scope, '_>,
) {
    let host = host.to_owned();
    scope.spawn(move || {
        std::thread::sleep(delay);
        lab.hosts_do(action, &[&host]);
    });
}

/// Kills the ssh processes with this address in their command line, with a bastion also the connection to it. Returns
/// whether there was one.
fn cut(lab: &Lab, address: &str) -> bool {
    let mut any = false;
    for (process, line) in ssh_processes(lab) {
        if line.contains(address) {
            let killed = std::process::Command::new("kill").args(["-KILL", &process.to_string()]).status();
            any |= killed.is_ok_and(|status| status.success());
        }
    }
    any
}

/// The ssh processes on this machine that connect to this lab's hosts, with their command lines.
pub fn ssh_processes(lab: &Lab) -> Vec<(u32, String)> {
    let folder = lab.file("").to_string_lossy().into_owned();
    let mut found = Vec::new();
    for entry in std::fs::read_dir("/proc").unwrap().flatten() {
        let Some(process) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
        let line = std::fs::read(entry.path().join("cmdline")).unwrap_or_default();
        let line = String::from_utf8_lossy(&line).replace('\0', " ");
        if line.starts_with("ssh") && line.contains(&folder) && line.contains("ssh_config") {
            found.push((process, line));
        }
    }
    found
}
