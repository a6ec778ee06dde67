//! Connects to a public port from this machine, as a user would.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::facts::later::Answer;
use crate::inventory::Inventory;
use crate::limits::Pace;
use crate::resource::HostName;
use crate::services::network::socket_to_test;

/// A firewall that admits only SSH from this machine delays each observation by this time at most.
const LIMIT: Duration = Duration::from_secs(1);
const REQUEST: &str = "GET /kuboard-resources/version.json HTTP/1.0\r\n\r\n";

/// Asks Kuboard for its version. `None` if other hosts test the entrance.
pub(super) async fn ask_kuboard(inventory: &Inventory, host: &HostName, pace: Pace) -> Option<Answer> {
    let is_version = |head: &str| head.split(' ').nth(1) == Some("200") && !head.contains("text/html");
    Some(ask(inventory, host, socket_to_test(inventory, host)?, pace, is_version).await)
}

/// Asks the listener of a connection test, which repeats what it gets.
pub(super) async fn ask_listener(inventory: &Inventory, host: &HostName, port: u16, pace: Pace) -> Answer {
    ask(inventory, host, SocketAddr::new(inventory.address(host), port), pace, |head| head == REQUEST).await
}

async fn ask(
    inventory: &Inventory,
    host: &HostName,
    socket: SocketAddr,
    pace: Pace,
    is_ours: fn(&str) -> bool,
) -> Answer {
    // Behind a bastion or NAT, another machine may have this address in our network.
    let is_direct = inventory.host(host).is_some_and(|host| {
        host.ssh.proxy_jump.is_none()
            && host.ssh.host.parse().ok().is_none_or(|ip: std::net::IpAddr| ip == host.address)
    });
    if !is_direct {
        return Answer::Nothing;
    }

    match first_answer(socket, pace).await {
        Ok(Some(head)) if is_ours(&head) => Answer::Ours,
        Ok(Some(head)) if !head.is_empty() => Answer::Other,
        _ => Answer::Nothing,
    }
}

/// `None` if this machine is the host, so that no packet crosses its firewall.
async fn first_answer(socket: SocketAddr, pace: Pace) -> std::io::Result<Option<String>> {
    // The kernel accepts a connection, so that is quick on any host.
    let mut stream = timeout(LIMIT, TcpStream::connect(socket)).await??;
    if stream.local_addr()?.ip() == socket.ip() {
        return Ok(None);
    }

    stream.write_all(REQUEST.as_bytes()).await?;
    let mut head = [0; 1024];
    let length = timeout(pace.stretch(LIMIT), stream.read(&mut head)).await??;
    Ok(Some(String::from_utf8_lossy(&head[..length]).into_owned()))
}
