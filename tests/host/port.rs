//! Ports for servers that cannot choose their own.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use tokio::net::TcpSocket;

/// A port on loopback that no other test gets while the socket exists. It refuses connections until a server with
/// `SO_REUSEADDR` listens on it.
pub fn reserve() -> (u16, TcpSocket) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    (socket.local_addr().unwrap().port(), socket)
}
