//! TCP, HTTP/1.0 and WebSocket connections from this machine to the hosts, with time limits.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use crate::client_certificate;
use crate::poll::LIMIT;

/// Time limit for a connection. All hosts are on this machine.
const CONNECT: Duration = Duration::from_secs(1);

/// An HTTP answer.
#[derive(Debug)]
pub struct Answer {
    /// For example 200.
    pub status: u16,
    pub body: String,
}

/// A WebSocket to a replica, like a terminal in Kuboard.
pub struct Terminal(TcpStream);

impl Terminal {
    /// Opens a terminal. With a `replica`, sends the cookie that a browser has after its first request.
    pub fn open(address: &str, port: u16, replica: Option<&str>) -> Result<Self, String> {
        let mut stream = connect(address, port)?;
        let failed = |error: std::io::Error| format!("{address}:{port}: terminal: {error}");
        stream.set_read_timeout(Some(LIMIT)).map_err(failed)?;
        let cookie = replica.map_or_else(String::new, |name| format!("Cookie: KUBOARD_REPLICA={name}\r\n"));
        let request = format!(
            "GET /terminal HTTP/1.1\r\nHost: {address}\r\n{cookie}Connection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
        );
        stream.write_all(request.as_bytes()).map_err(failed)?;
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            let mut byte = [0];
            stream.read_exact(&mut byte).map_err(failed)?;
            head.push(byte[0]);
        }
        let head = String::from_utf8_lossy(&head).into_owned();
        if head.starts_with("HTTP/1.1 101 ") { Ok(Self(stream)) } else { Err(head) }
    }

    /// Sends a message and checks the replica's answer.
    pub fn echo(&mut self) -> Result<(), String> {
        let failed = |error: std::io::Error| format!("the terminal is closed: {error}");
        // A text frame of four bytes, masked with zeros.
        self.0.write_all(b"\x81\x84\0\0\0\0ping").map_err(failed)?;
        let mut head = [0; 2];
        self.0.read_exact(&mut head).map_err(failed)?;
        let mut text = vec![0; usize::from(head[1])];
        self.0.read_exact(&mut text).map_err(failed)?;
        if text.ends_with(b" ping") { Ok(()) } else { Err(format!("{:?}", String::from_utf8_lossy(&text))) }
    }
}

pub fn connect(address: &str, port: u16) -> Result<TcpStream, String> {
    let socket: SocketAddr = format!("{address}:{port}").parse().unwrap();
    TcpStream::connect_timeout(&socket, CONNECT).map_err(|error| format!("{socket}: {error}"))
}

/// Whether a port accepts connections.
pub fn is_open(address: &str, port: u16) -> bool {
    connect(address, port).is_ok()
}

/// Sends `GET path`.
pub fn get(address: &str, port: u16, path: &str, limit: Duration) -> Result<Answer, String> {
    ask(address, port, &format!("GET {path}"), "", limit)
}

/// Sends `POST path` with a JSON body.
pub fn post(address: &str, port: u16, path: &str, body: &str, limit: Duration) -> Result<Answer, String> {
    ask(address, port, &format!("POST {path}"), body, limit)
}

/// Downloads a file.
pub fn download(address: &str, port: u16, path: &str) -> Vec<u8> {
    let (status, body) = exchange(address, port, &format!("GET {path}"), "", LIMIT).unwrap();
    assert_eq!(status, 200, "{path}");
    body
}

fn ask(address: &str, port: u16, line: &str, body: &str, limit: Duration) -> Result<Answer, String> {
    let (status, body) = exchange(address, port, line, body, limit)?;
    Ok(Answer { status, body: String::from_utf8_lossy(&body).into_owned() })
}

fn exchange(
    address: &str,
    port: u16,
    line: &str,
    body: &str,
    limit: Duration,
) -> Result<(u16, Vec<u8>), String> {
    let failed = |error: std::io::Error| format!("{address}:{port}: {line}: {error}");
    let open = || {
        let stream = connect(address, port)?;
        stream.set_read_timeout(Some(limit)).map_err(failed)?;
        stream.set_write_timeout(Some(limit)).map_err(failed)?;
        Ok::<_, String>(stream)
    };
    let request = format!(
        "{line} HTTP/1.0\r\nHost: {address}:{port}\r\nConnection: close\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut answer = Vec::new();
    let encrypted = if port == 2379 { client_certificate::exchange(address, open, &request)? } else { None };
    if let Some(encrypted) = encrypted {
        answer = encrypted;
    } else {
        let mut stream = open()?;
        stream.write_all(request.as_bytes()).map_err(failed)?;
        stream.read_to_end(&mut answer).map_err(failed)?;
    }
    let end = answer.windows(4).position(|four| four == b"\r\n\r\n");
    let end = end.ok_or_else(|| format!("{address}:{port}: {line}: no HTTP answer"))?;
    let body = answer.split_off(end + 4);
    let head = String::from_utf8_lossy(&answer);
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    let status = status.ok_or_else(|| format!("{address}:{port}: {line}: no HTTP answer: {head:?}"))?;
    Ok((status, body))
}
