//! Asks hosts over SSH what became of a command.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;

use super::Hosts;
use super::operations::exec::CommandHosts;
use crate::event::Silent;
use crate::host::fleet::Fleet;
use crate::host::session::Session;
use crate::language::tr;
use crate::limits;
use crate::plan::exec::ExecRequest;
use crate::resource::HostName;
use crate::services::exec::CommandState;

impl CommandHosts for Hosts<'_> {
    async fn states(
        &mut self,
        request: &ExecRequest,
        hosts: &[HostName],
    ) -> BTreeMap<HostName, Result<CommandState, String>> {
        let script = CommandState::probe(request).script();
        let sessions: Vec<_> = hosts.iter().map(|host| (host, self.sessions.remove(host))).collect();
        let asking = sessions.into_iter().map(|(host, session)| ask(&self.fleet, host, session, &script));
        let mut states = BTreeMap::new();
        for (host, answer) in hosts.iter().zip(join_all(asking).await) {
            let state = answer.map(|(session, state)| {
                self.sessions.insert(host.clone(), session);
                state
            });
            states.insert(host.clone(), state);
        }
        states
    }

    async fn pause(&mut self, length: Duration) {
        tokio::time::sleep(length).await;
    }
}

/// Asks over the open session, or else a new one.
async fn ask(
    fleet: &Fleet,
    host: &HostName,
    open: Option<Session>,
    script: &str,
) -> Result<(Session, CommandState), String> {
    if let Some(session) = open
        && let Ok(answer) = read(session, script).await
    {
        return Ok(answer);
    }
    let session = fleet.open(host, &Silent).await.map_err(|error| error.message)?;
    read(session, script).await
}

async fn read(mut session: Session, script: &str) -> Result<(Session, CommandState), String> {
    let answer = session.gather(script, limits::READ).await.map_err(|error| error.message)?;
    match CommandState::read(&answer.text) {
        Some(state) if answer.rc == 0 => Ok((session, state)),
        _ => Err(tr!("its answer ended early (status {})", "它的响应提前结束（退出码 {}）", answer.rc)),
    }
}
