//! Tests the connections that services will need between the hosts.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;

use crate::facts::connections::{Channel, ConnectionRequests, ConnectionTest, LISTENED, stop_listening};
use crate::facts::model::Facts;
use crate::host::session::Session;
use crate::inventory::Inventory;
use crate::planner::network::requests;
use crate::resource::HostName;

const LIMIT: Duration = Duration::from_secs(10);

/// Tests every needed connection from the host that will use it. A host that does not answer in time has no results.
pub async fn test(
    sessions: &mut BTreeMap<HostName, Session>,
    inventory: &Inventory,
    facts: &Facts,
) -> Vec<ConnectionTest> {
    let requests = requests(inventory, facts);
    let first = attempt(sessions, &requests, ListenerStart::WithTests).await;
    if first.iter().all(|test| test.works) {
        return first;
    }
    // Busy hosts can miss each other, so only a connection that fails twice is blocked.
    let second = attempt(sessions, &requests, ListenerStart::First).await;
    second.into_iter().filter(|test| test.works || first.contains(test)).collect()
}

/// When the listeners of a test start.
#[derive(PartialEq)]
enum ListenerStart {
    /// In the same request as the tests, which saves a round trip. A slow host may listen too late.
    WithTests,
    First,
}

/// Tests all connections once, at the same time.
async fn attempt(
    sessions: &mut BTreeMap<HostName, Session>,
    requests: &BTreeMap<HostName, ConnectionRequests>,
    start: ListenerStart,
) -> Vec<ConnectionTest> {
    let run = async |scripts: BTreeMap<HostName, String>, sessions: &mut BTreeMap<HostName, Session>| {
        let running = sessions.iter_mut().filter_map(|(host, session)| {
            let script = scripts.get(host)?.clone();
            Some(async move { Some((host.clone(), session.gather(&script, LIMIT).await.ok()?.text)) })
        });
        let outputs = join_all(running.collect::<Vec<_>>()).await;
        outputs.into_iter().flatten().collect::<BTreeMap<HostName, String>>()
    };
    let listening = requests.iter().filter(|(_, requests)| !requests.listen.is_empty());
    let listen: BTreeMap<_, _> =
        listening.map(|(host, requests)| (host.clone(), requests.listen_script())).collect();
    let tests = requests.iter().map(|(host, requests)| (host.clone(), requests.test_script()));
    let (listening, outputs) = if start == ListenerStart::First {
        (run(listen, sessions).await, run(tests.collect(), sessions).await)
    } else {
        let both =
            tests.map(|(host, test)| (host.clone(), listen.get(&host).cloned().unwrap_or_default() + &test));
        let outputs = run(both.collect(), sessions).await;
        let mut listening = outputs.clone();
        listening.retain(|host, _| listen.contains_key(host));
        (listening, outputs)
    };
    let results: Vec<_> =
        outputs.iter().flat_map(|(host, output)| requests[host].read(host, output)).collect();
    let stop: BTreeMap<_, _> =
        listening.iter().map(|(host, ids)| (host.clone(), stop_listening(ids))).collect();
    if results.iter().all(|test| test.works) {
        for (host, session) in sessions {
            if let Some(script) = stop.get(host) {
                // The next request notices a lost connection, and the listeners end by themselves.
                let _ = session.run_ahead(script, LIMIT).await;
            }
        }
        return results;
    }
    let stopped = run(stop, sessions).await;
    // If this test did not listen on the other host until its end, a failed connection proves nothing. Another run may use the ports.
    let listened = |host: &HostName| {
        requests[host].listen.is_empty() || stopped.get(host).is_some_and(|output| output.trim() == LISTENED)
    };
    // A peer that has printed nothing has sent nothing either.
    let has_sent = |host: &HostName| outputs.get(host).is_some_and(|output| output.contains("vrrp "));
    let is_proven = |test: &ConnectionTest| match test.channel {
        Channel::Vrrp => has_sent(&test.from),
        Channel::Tcp(_) | Channel::Container(_) => listened(&test.to),
    };
    results.into_iter().filter(|test| test.works || is_proven(test)).collect()
}
