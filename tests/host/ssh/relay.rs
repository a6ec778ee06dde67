//! A TCP relay that can slow down or freeze a connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// The state of a relay. Copies share it.
#[derive(Clone, Default)]
pub struct Wire {
    /// Forwards no more data, but keeps the connections open.
    frozen: Arc<AtomicBool>,
    /// Freezes after this number of bytes from the server; 0 means never.
    byte_limit: Arc<AtomicU64>,
    /// Bytes per second from the client; 0 means unlimited.
    speed: Arc<AtomicU64>,
}

impl Wire {
    pub fn freezing_after(bytes: u64) -> Self {
        let wire = Self::default();
        wire.byte_limit.store(bytes, Ordering::SeqCst);
        wire
    }

    pub fn freeze(&self) {
        self.frozen.store(true, Ordering::SeqCst);
    }

    pub fn limit_speed(&self, bytes_per_second: u64) {
        self.speed.store(bytes_per_second, Ordering::SeqCst);
    }

    /// Listens on a new port, which is returned, and forwards to `port` until the runtime ends.
    pub async fn forward_to(&self, port: u16) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let listening_port = listener.local_addr().unwrap().port();
        let wire = self.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let Ok(server) = TcpStream::connect(("127.0.0.1", port)).await else { continue };
                let (from_client, to_client) = client.into_split();
                let (from_server, to_server) = server.into_split();
                tokio::spawn(wire.clone().carry(from_client, to_server, true));
                tokio::spawn(wire.clone().carry(from_server, to_client, false));
            }
        });
        listening_port
    }

    async fn carry(self, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin, is_client: bool) {
        let mut chunk = vec![0; 1024];
        let mut carried = 0;
        loop {
            let Ok(size @ 1..) = from.read(&mut chunk).await else { return };
            carried += size as u64;
            let byte_limit = self.byte_limit.load(Ordering::SeqCst);
            if byte_limit > 0 && !is_client && carried > byte_limit {
                self.freeze();
            }
            if self.frozen.load(Ordering::SeqCst) {
                // Keeps both connections open.
                std::future::pending::<()>().await;
            }
            let speed = self.speed.load(Ordering::SeqCst);
            if speed > 0 && is_client {
                tokio::time::sleep(Duration::from_micros(1_000_000 * size as u64 / speed)).await;
            }
            if to.write_all(&chunk[..size]).await.is_err() {
                return;
            }
        }
    }
}

/// Starts a server that sends only these words to each client, and returns its port.
pub async fn server_that_sends(words: &'static str) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        let mut connections = Vec::new();
        while let Ok((mut client, _)) = listener.accept().await {
            let _ = client.write_all(words.as_bytes()).await;
            connections.push(client);
        }
    });
    port
}
