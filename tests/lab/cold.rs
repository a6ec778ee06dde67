//! Power failure of all hosts, and their start one by one.

use std::time::{Duration, Instant};

use crate::checks::LOGIN;
use crate::lab::Lab;
use crate::net;
use crate::poll::until;
use world::sampling;
use world::seed::Seed;

/// Starts all hosts in random order: the first at once, the last after `spread`, the others at random times in between.
pub fn start_all(lab: &Lab, spread: Duration) {
    let mut seed = Seed::from(sampling::seed());
    let mut order: Vec<&str> = lab.hosts.keys().map(String::as_str).collect();
    seed.shuffle(&mut order);
    let spread = usize::try_from(spread.as_millis()).unwrap();
    let between = order.iter().skip(2).map(|_| seed.below(spread)).collect::<Vec<_>>();
    let mut times: Vec<u64> = [0, spread].into_iter().chain(between).map(|at| at as u64).collect();
    times.sort_unstable();
    let started = Instant::now();
    for (host, at) in order.iter().zip(&times) {
        std::thread::sleep(Duration::from_millis(*at).saturating_sub(started.elapsed()));
        lab.hosts_do("start", &[host]);
        eprintln!("  started {host} after {:.1} s", started.elapsed().as_secs_f64());
    }
}

/// Waits until logins work, without running `up`.
pub fn wait_for_login(address: &str, port: u16) {
    let started = Instant::now();
    until(&format!("{address}:{port} answers"), || {
        let answer = net::get(address, port, LOGIN, Duration::from_secs(5))?;
        if answer.status == 302 { Ok(()) } else { Err(format!("{answer:?}")) }
    });
    eprintln!("  {address} answers {:.1} s after the last host was started", started.elapsed().as_secs_f64());
}
