//! Clients during a rolling update: a writer that must not lose a write, and a watch that checks how many members are down.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::etcd::Etcd;
use crate::net;
use crate::poll::until;

/// Time between two writes.
const INTERVAL: Duration = Duration::from_millis(50);
/// Time limit for one write to one member.
const ATTEMPT: Duration = Duration::from_secs(3);
/// A member that does not answer for this time counts as down. It is long because the machine is busy.
const ANSWER_LIMIT: Duration = Duration::from_secs(20);
/// Time between two questions to a member. A restart takes longer.
const WATCH_PAUSE: Duration = Duration::from_millis(80);

/// Writes one key every 50 ms, in its own thread.
pub struct Writer {
    etcd: Etcd,
    prefix: String,
    stop: Arc<AtomicBool>,
    count: Arc<AtomicUsize>,
    thread: JoinHandle<Written>,
}

/// The result of a writer.
#[derive(Debug, Default)]
pub struct Written {
    /// The keys that etcd acknowledged.
    pub acknowledged: Vec<String>,
    /// Why writes failed.
    pub failures: Vec<String>,
    /// The longest time without an acknowledged write.
    pub longest_gap: Duration,
}

impl Writer {
    /// Starts to write. All keys contain `name`.
    pub fn start(etcd: &Etcd, name: &str) -> Self {
        let prefix = format!("/kuboard-ha-lab/{name}/");
        let stop = Arc::new(AtomicBool::new(false));
        let count = Arc::new(AtomicUsize::new(0));
        let (own, keys, over, all) = (etcd.clone(), prefix.clone(), Arc::clone(&stop), Arc::clone(&count));
        let thread = std::thread::spawn(move || write(&own, &keys, &over, &all));
        Self { etcd: etcd.clone(), prefix, stop, count, thread }
    }

    /// Waits until this number of further writes is acknowledged.
    #[track_caller]
    pub fn writes(&self, wanted: usize) {
        let started = self.count.load(Ordering::Relaxed);
        until("the writer writes", || {
            let more = self.count.load(Ordering::Relaxed) - started;
            if more >= wanted { Ok(()) } else { Err(format!("{more} writes")) }
        });
    }

    /// Stops after a few more successful writes, and fails the test if an acknowledged key is missing.
    pub fn finish(self) -> Written {
        self.writes(11);
        self.stop.store(true, Ordering::Relaxed);
        let written = self.thread.join().unwrap();
        let lost = self.etcd.missing(&self.prefix, &written.acknowledged);
        assert!(
            lost.is_empty(),
            "{} of {} acknowledged writes are lost: {lost:?}",
            lost.len(),
            written.acknowledged.len()
        );
        eprintln!(
            "  writer: {} acknowledged, {} failed, longest gap {:.2} s",
            written.acknowledged.len(),
            written.failures.len(),
            written.longest_gap.as_secs_f64()
        );
        written
    }
}

/// Writes until `stop` is set or the [`Writer`] is dropped.
fn write(etcd: &Etcd, prefix: &str, stop: &Arc<AtomicBool>, count: &AtomicUsize) -> Written {
    let mut written = Written::default();
    let (mut last, mut member) = (Instant::now(), 0);
    for number in 0.. {
        if stop.load(Ordering::Relaxed) || Arc::strong_count(stop) == 1 {
            break;
        }
        let started = Instant::now();
        let key = format!("{prefix}{number:06}");
        match etcd.put(&key, member, ATTEMPT) {
            Ok(accepted_by) => {
                member = accepted_by;
                written.longest_gap = written.longest_gap.max(last.elapsed());
                last = Instant::now();
                written.acknowledged.push(key);
                count.fetch_add(1, Ordering::Relaxed);
            }
            Err(why) => written.failures.push(why),
        }
        std::thread::sleep(INTERVAL.saturating_sub(started.elapsed()));
    }
    written
}

/// Asks each member for its version all the time. A starting member does not answer before it has joined.
pub struct Watch {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Vec<(Instant, Instant)>>>,
}

impl Watch {
    pub fn start(etcd: &Etcd) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let threads = etcd
            .addresses
            .iter()
            .map(|address| {
                let (address, stop) = (address.clone(), Arc::clone(&stop));
                std::thread::spawn(move || outages(&address, &stop))
            })
            .collect();
        Self { stop, threads }
    }

    /// Stops, and fails the test if two members were ever down at the same time. Returns how many members were down at all.
    pub fn finish(self) -> usize {
        self.stop.store(true, Ordering::Relaxed);
        let outages: Vec<_> = self.threads.into_iter().map(|thread| thread.join().unwrap()).collect();
        for (one, first) in outages.iter().enumerate() {
            for (other, second) in outages.iter().enumerate().skip(one + 1) {
                let both = first.iter().any(|a| second.iter().any(|b| a.0 < b.1 && b.0 < a.1));
                assert!(!both, "members {one} and {other} were down at once: {outages:?}");
            }
        }
        outages.iter().filter(|member| !member.is_empty()).count()
    }
}

/// The times when a member did not answer, from the first failed request to the next successful one.
fn outages(address: &str, stop: &AtomicBool) -> Vec<(Instant, Instant)> {
    let mut outages = Vec::new();
    let mut since = None;
    while !stop.load(Ordering::Relaxed) {
        let asked = Instant::now();
        let answers = net::get(address, 2379, "/version", ANSWER_LIMIT).is_ok();
        match (answers, since) {
            (false, None) => since = Some(asked),
            (true, Some(started)) => {
                outages.push((started, Instant::now()));
                since = None;
            }
            _ => {}
        }
        std::thread::sleep(WATCH_PAUSE);
    }
    outages.extend(since.map(|started| (started, Instant::now())));
    outages
}
