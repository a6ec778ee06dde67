//! A user who logs in during a change, at the old or the new address.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::Value;
use world::edits::tree;

use crate::checks::LOGIN;
use crate::net;
use crate::poll::until;

const PAUSE: Duration = Duration::from_millis(500);
/// A login that takes longer has failed.
const PATIENCE: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, PartialEq)]
enum Entrance {
    Http(String, u16),
    Https(String),
}

impl Entrance {
    fn log_in(&self) -> Result<(), String> {
        let page = match self {
            Self::Http(address, port) => format!("{:?}", net::get(address, *port, LOGIN, PATIENCE)?),
            Self::Https(address) => {
                let mut curl = Command::new("curl");
                curl.args(["-sSk", "--noproxy", "*", "--connect-timeout", "1"]);
                curl.args(["-m", &PATIENCE.as_secs().to_string(), &format!("https://{address}{LOGIN}")]);
                format!("{:?}", curl.output().unwrap())
            }
        };
        if page.contains("?req=") { Ok(()) } else { Err(format!("{self:?}: {page}")) }
    }
}

/// The floating address. Without balancer hosts, the replicas stand for the user's own balancer.
fn entrances(inventory: &Value) -> Vec<Entrance> {
    let port = |value: &Value| value.as_u64().map_or(80, |port| u16::try_from(port).unwrap());
    let balancer = &inventory["load_balancer"];
    if balancer["hosts"].is_null() {
        let http_port = port(&inventory["kuboard"]["http_port"]);
        let replicas = tree::hosts(inventory, "kuboard");
        return replicas
            .iter()
            .map(|host| Entrance::Http(tree::address(inventory, host), http_port))
            .collect();
    }

    let address = balancer["address"].as_str().unwrap().to_owned();
    if balancer["tls"].is_null() {
        vec![Entrance::Http(address, port(&balancer["port"]))]
    } else {
        vec![Entrance::Https(address)]
    }
}

/// Tries each entrance, and puts the one that works first.
fn log_in(entrances: &mut [Entrance]) -> Result<(), String> {
    let mut failures = Vec::new();
    for index in 0..entrances.len() {
        match entrances[index].log_in() {
            Ok(()) => {
                entrances.swap(0, index);
                return Ok(());
            }
            Err(why) => failures.push(why),
        }
    }
    Err(failures.join("; "))
}

/// Waits for a login, if the inventory has a Kuboard.
pub fn await_login(inventory: &Value) {
    if !inventory["kuboard"].is_null() {
        until("a user logs in", || log_in(&mut entrances(inventory)));
    }
}

pub struct User {
    is_over: Arc<AtomicBool>,
    thread: Option<JoinHandle<Logins>>,
}

#[derive(Debug, Default)]
pub struct Logins {
    pub worked: usize,
    /// The manual allows single failures, when a member stops or the floating address moves.
    pub failed: usize,
    /// Each failure that followed another one, with its time.
    pub outages: Vec<String>,
}

impl User {
    /// `None` if one of the inventories has no Kuboard.
    pub fn start(before: &Value, after: &Value) -> Option<Self> {
        if before["kuboard"].is_null() || after["kuboard"].is_null() {
            return None;
        }
        await_login(before);

        let mut all = entrances(before);
        let new: Vec<Entrance> = entrances(after).into_iter().filter(|new| !all.contains(new)).collect();
        all.extend(new);
        let is_over = Arc::new(AtomicBool::new(false));
        let seen = Arc::clone(&is_over);
        Some(Self { is_over, thread: Some(thread::spawn(move || keep_logging_in(&mut all, &seen))) })
    }

    pub fn finish(mut self) -> Logins {
        self.is_over.store(true, Ordering::Relaxed);
        self.thread.take().unwrap().join().unwrap()
    }
}

impl Drop for User {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
    }
}

fn keep_logging_in(entrances: &mut [Entrance], is_over: &AtomicBool) -> Logins {
    let started = Instant::now();
    let mut logins = Logins::default();
    let mut has_just_failed = false;
    while !is_over.load(Ordering::Relaxed) || has_just_failed && logins.outages.is_empty() {
        let result = log_in(entrances);
        match &result {
            Ok(()) => logins.worked += 1,
            Err(_) if !has_just_failed => logins.failed += 1,
            Err(why) => logins.outages.push(format!("after {:.1} s: {why}", started.elapsed().as_secs_f64())),
        }
        has_just_failed = result.is_err();
        thread::sleep(PAUSE);
    }
    logins
}
