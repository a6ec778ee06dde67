//! Measures the failover times in `docs/availability.md`.

use std::thread;
use std::time::{Duration, Instant};

use super::faults::{FAULTS, Fault, Role};
use super::users::failed_logins;
use super::{MODES, await_redundancy, cluster};
use crate::lab::Lab;

const PHASE: Duration = Duration::from_secs(10);
/// How many phases a fault lasts: a failover of 30 s, and then Kuboard's next health check.
const PHASES: u32 = 5;

pub fn run() {
    let chosen = super::chosen();
    let faults = FAULTS.iter().filter(|fault| chosen.is_match(fault.name));
    let rows: Vec<_> = faults.flat_map(|fault| fault.roles.iter().map(move |role| (fault, *role))).collect();
    assert!(!rows.is_empty(), "no fault matches {chosen}");
    let labs =
        [cluster("failover/none", "10.99.71", MODES[0]), cluster("failover/all", "10.99.72", MODES[1])];

    let column = |lab| rows.iter().map(|(fault, role)| measure(lab, fault, *role)).collect::<Vec<_>>();
    let [none, all] = thread::scope(|scope| {
        labs.each_ref().map(|lab| scope.spawn(move || column(lab))).map(|run| run.join().unwrap())
    });

    eprintln!("| fault | of | `none` | `all` |\n|---|---|---|---|");
    for (((fault, role), (none, _)), (all, _)) in rows.iter().zip(&none).zip(&all) {
        eprintln!("| {} | {role:?} | {none:.1} | {all:.1} |", fault.name);
    }
    assert!(
        none.iter().chain(&all).all(|(_, is_named)| *is_named),
        "status must be degraded and name the host"
    );
}

/// Returns the seconds from the fault to the last login that failed, until the redundancy is back, and whether `status` named the host.
fn measure(lab: &Lab, fault: &Fault, role: Role) -> (f64, bool) {
    let host = role.host(lab);
    await_redundancy(lab);

    let begun = Instant::now();
    let mut status = serde_json::Value::Null;
    let failed = failed_logins(lab, || {
        fault.cause.begin(lab, host);
        for phase in 1..=PHASES {
            thread::sleep((PHASE * phase).saturating_sub(begun.elapsed()));
            match phase {
                1 | 3 if fault.flaps => fault.cause.end(lab, host),
                2 | 4 if fault.flaps => fault.cause.begin(lab, host),
                _ => {}
            }
        }
        status = lab.run(&["status", "-o", "json"]).document();

        fault.cause.end(lab, host);
        await_redundancy(lab);
    });

    let seconds: Vec<f64> = failed.iter().map(|sent| (*sent - begun).as_secs_f64()).collect();
    let reasons = status["reasons"].to_string();
    eprintln!(
        "== {}: {} ({role:?}, {host}): failed at {seconds:.1?}\n   {} {reasons}",
        lab.floating(),
        fault.name,
        status["verdict"]
    );
    let last = seconds.last().copied().unwrap_or_default();
    // The manual states this limit: a leader that is cut off in one direction can keep its role.
    let is_limit = fault.name == "its peers cannot connect to it" && matches!(role, Role::Leader);
    let may_be_down = is_limit && last > (PHASE * PHASES).as_secs_f64();
    let is_true = status["verdict"] == "degraded" || may_be_down && status["verdict"] == "down";
    (last, is_true && reasons.contains(host))
}
