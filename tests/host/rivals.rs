//! The judges of three balancers against each other. VRRP and the network are imitated.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::process::Command;

use tempfile::TempDir;
use world::sampling;

/// The survey reports `$SEEN`, and saves what it would send.
const STUBS: &str = r#"
place=$PLACE peer_tags=(peer)
survey() {
    echo "$standing $((talks > 0 || announces)) $announces" >sent
    for ((try = 0; try < attempts; try++)); do printf 'open %s\n' "${links[@]}" ${ANSWERS:+"$address=80"}; done
    echo "${SEEN//ADVERT/advert ${peers[0]} $router_id}"
}
hear_haproxy() { lost=0; }
logger() { :; }
"#;

#[derive(Clone, Copy, Debug, Default)]
struct Network {
    /// The hosts that get no adverts.
    deaf: &'static [usize],
    /// The host on which the address does not answer.
    hidden: Option<usize>,
    lost_percent: u64,
    /// Whether the holder of another cluster sends beacons with the highest standing.
    has_stranger: bool,
}

struct Balancer {
    folder: TempDir,
    holds: bool,
    /// What it has received since its last round.
    seen: Vec<String>,
}

impl Balancer {
    fn text(&self, file: &str) -> String {
        fs::read_to_string(self.folder.path().join(file)).unwrap_or_default()
    }

    fn number(&self, file: &str) -> i32 {
        self.text(file).trim().parse().unwrap_or(0)
    }
}

struct Cluster {
    balancers: [Balancer; 3],
    script: String,
    broadcasts: usize,
}

impl Cluster {
    /// The second host holds the address, so that one standby has a higher address and one a lower.
    fn new() -> Self {
        let script = include_str!("../golden/keepalived/haproxy-answers");
        let script = script[script.find("\naddress=").unwrap()..].replace("/run/keepalived.kuboard-ha", ".");
        let balancers = [false, true, false].map(|holds| Balancer {
            folder: TempDir::new().unwrap(),
            holds,
            seen: Vec::new(),
        });
        Self { balancers, script: script.replace("\nask_haproxy\n", STUBS), broadcasts: 0 }
    }

    fn holders(&self) -> Vec<usize> {
        (0..3).filter(|host| self.balancers[*host].holds).collect()
    }

    /// Returns the holders after each round.
    fn run(&mut self, rounds: usize, network: Network) -> Vec<Vec<usize>> {
        let round = |_| {
            for host in 0..3 {
                self.judge(host, network);
                self.elect(host, network);
                assert!(!self.holders().is_empty(), "{network:?}");
            }
            self.holders()
        };
        (0..rounds).map(round).collect()
    }

    fn adverts(&self, host: usize, network: Network) -> Vec<usize> {
        self.holders().into_iter().filter(|holder| *holder != host && !network.deaf.contains(&host)).collect()
    }

    /// A standby takes over from a lower priority. Of two holders with the same one, the higher address stays.
    fn elect(&mut self, host: usize, network: Network) {
        let own = &self.balancers[host];
        let wins = self.adverts(host, network).into_iter().all(|other| {
            (own.number("rank"), own.holds, host) > (self.balancers[other].number("rank"), true, other)
        });
        self.balancers[host].holds = wins && own.number("out") == 0;
    }

    fn judge(&mut self, host: usize, network: Network) {
        let answers = self.holders().iter().any(|holder| Some(*holder) != network.hidden);
        let mut seen = std::mem::take(&mut self.balancers[host].seen);
        let own = &self.balancers[host];
        seen.extend(self.adverts(host, network).iter().map(|_| "ADVERT".to_owned()));
        seen.extend(network.has_stranger.then(|| "beacon 65535 stranger".to_owned()));
        seen.push(format!("holds {}", own.holds));

        let mut bash = Command::new("bash");
        bash.args(["-c", &self.script]).current_dir(&own.folder).env("PLACE", host.to_string());
        let output = bash
            .env("SEEN", seen.join("\n"))
            .env("ANSWERS", if answers { "yes" } else { "" })
            .output()
            .unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");

        let sent: Vec<usize> =
            own.text("sent").split_whitespace().map(|word| word.parse().unwrap()).collect();
        let [standing, talks, announces] = sent[..] else { panic!("{sent:?}") };
        let beacon = format!("beacon {} peer", if own.holds { standing } else { 0 });
        self.broadcasts += 2 * talks + announces;
        for other in (0..3).filter(|other| *other != host && talks == 1) {
            if sampling::seed_for((self.broadcasts, other)) % 100 >= network.lost_percent {
                self.balancers[other].seen.push(beacon.clone());
            }
        }
    }
}

#[test]
fn healthy_balancers_fall_silent_and_ignore_a_stranger() {
    let mut cluster = Cluster::new();
    cluster.run(22, Network::default());
    cluster.broadcasts = 0;

    let holders = cluster.run(25, Network { has_stranger: true, ..Network::default() });
    assert_eq!((holders, cluster.broadcasts), (vec![vec![1]; 25], 0));
}

#[test]
fn one_holder_remains_after_lost_and_foreign_beacons() {
    let faults: [(&[usize], _); 6] =
        [(&[2], None), (&[0], None), (&[0, 1, 2], None), (&[], Some(1)), (&[1], Some(1)), (&[2], Some(2))];
    for (deaf, hidden) in sampling::subset("rivals", 2, faults) {
        let network = Network { deaf, hidden, lost_percent: 0, has_stranger: true };
        let mut cluster = Cluster::new();
        cluster.run(22, Network::default());
        cluster.run(10, Network { lost_percent: 30, ..network });

        let holders = cluster.run(15, network);
        assert!(matches!(holders[14][..], [holder] if Some(holder) != hidden), "{network:?}: {holders:?}");
        assert!(holders[10..].iter().all(|now| *now == holders[14]), "{network:?}: {holders:?}");
    }
}

#[test]
fn takeover_from_a_deaf_holder_outlasts_lost_beacons() {
    let network = Network { deaf: &[1], hidden: Some(1), ..Network::default() };
    let mut cluster = Cluster::new();
    cluster.run(22, Network::default());
    cluster.run(20, Network { lost_percent: 100, ..network });

    assert_eq!(cluster.run(10, network)[5..], [[0]; 5]);
}

#[test]
fn standby_reports_a_network_that_passes_no_beacons() {
    for (lost_percent, verdict) in [(100, "unanswered"), (0, "fit")] {
        let mut cluster = Cluster::new();
        cluster.run(12, Network { lost_percent, ..Network::default() });
        assert_eq!(cluster.balancers[0].text("memory").split(' ').nth(1), Some(verdict));
    }
}
