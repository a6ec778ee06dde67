//! Observes a host with one read-only request.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::Target;
use super::entrance::ask_kuboard;
use crate::facts::history;
use crate::facts::model::HostFacts;
use crate::facts::read::{parts, read, was_busy};
use crate::facts::requests::FactRequests;
use crate::facts::script::script;
use crate::host::session::Session;
use crate::host::{HostError, HostErrorKind};
use crate::limits;
use crate::plan::goal::Goal;
use crate::services;
use crate::services::etcd::FsyncSource;
use crate::shell::quote;

/// The result of an observation.
pub struct Gathered {
    /// The facts.
    pub facts: HostFacts,
    /// How long it took, including the network.
    pub elapsed: Duration,
    /// How long each part took on the host, by name.
    pub parts: BTreeMap<String, Duration>,
    /// Whether a time limit ran out while the host was busy.
    pub was_busy: bool,
}

/// Observes the host of the session. `patience` multiplies the time limits of the observation and of each `timeout` in its probes.
pub async fn gather(
    session: &mut Session,
    target: &Target<'_>,
    fsync: Option<FsyncSource>,
    patience: u32,
) -> Result<Gathered, HostError> {
    let started = Instant::now();
    let mut requests = services::requests(target.inventory, session.host());
    requests.probes.push(history::probe(target.text));
    requests.probes.extend(fsync.and_then(|source| source.probe(target.inventory, session.host())));
    if *target.goal == Goal::MoveOut {
        services::moving::requests(target.inventory, session.host(), &mut requests);
    }
    if target.goal.down().is_some() {
        services::down::requests(target.inventory, &mut requests);
    }
    let text = format!("patience={patience}\n{}{}", supplied(&requests, target), script(&requests));
    let limit = limits::READ * patience;
    let host = session.host().clone();
    let (observation, answer) =
        tokio::join!(session.gather(&text, limit), ask_kuboard(target.inventory, &host));
    let observation = observation?;
    let (mut facts, complete) = read(&requests, &observation.text);
    if !complete {
        let last = last_line(&observation.text);
        return Err(HostError::new(
            HostErrorKind::Protocol,
            format!(
                "the observation ended early (status {}, time limit {} s). Its last line: {last}",
                observation.rc,
                limit.as_secs()
            ),
        ));
    }
    facts.capabilities.network.answer_to_user = answer;
    facts.system.clock_offset = session.clock().map_or(0, |clock| clock.offset_ms);
    facts.lease = observation.holder.map(|holder| holder.describe(session.time()));
    let (parts, was_busy) = (parts(&observation.text), was_busy(&observation.text));
    Ok(Gathered { facts, elapsed: started.elapsed(), parts, was_busy })
}

/// The shell function that gives the probes the user's secrets. They are in no file and no argument of a process.
fn supplied(requests: &FactRequests, target: &Target<'_>) -> String {
    let ids = requests.probes.iter().flat_map(|probe| probe.procedure.supplied_secrets());
    let case = |id| {
        let value = target.secrets.supplied.get(&id)?;
        Some(format!("{id}) printf %s {} ;;\n", quote(value.reveal())))
    };
    let cases: String = ids.filter_map(case).collect();
    if cases.is_empty() { cases } else { format!("supplied() {{\ncase $1 in\n{cases}esac\n}}\n") }
}

/// The last line of an observation that may be shown. The digest of a weak secret must not be: the secret can be guessed from it.
fn last_line(text: &str) -> &str {
    let shown = |line: &&str| !line.trim().is_empty() && !line.contains("/secrets/");
    text.lines().rev().find(shown).unwrap_or("nothing")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_line_is_never_the_digest_of_a_secret() {
        let text = "mark 1b2c\n1b2c sums c /state\nca  /etc/x\nfe  /state/secrets/p\n\n";
        assert_eq!((last_line(text), last_line("\n")), ("ca  /etc/x", "nothing"));
    }
}
