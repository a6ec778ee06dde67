//! Each part of a session times out if the connection hangs.

use std::time::{Duration, Instant};

use futures::future::join_all;
use kuboard_ha::host::session::{Session, SessionOptions};
use kuboard_ha::host::{Deadlines, HostErrorKind};
use kuboard_ha::inventory::model;
use kuboard_ha::resource::Sha256Digest;
use kuboard_ha::secret::{Secret, SecretId};

use super::relay::Wire;
use super::sshd::Sshd;
use crate::contract::{self, Site};

const SECOND: Duration = Duration::from_secs(1);

/// A host behind this connection, and options with short time limits after the login.
async fn behind(sshd: &Sshd, wire: &Wire) -> (Site, SessionOptions) {
    let port = wire.forward_to(sshd.port).await;
    let key = std::fs::read_to_string(sshd.path("host.pub")).unwrap();
    let known = std::fs::read_to_string(sshd.path("known_hosts")).unwrap();
    std::fs::write(sshd.path("known_hosts"), format!("{known}[127.0.0.1]:{port} {key}")).unwrap();
    let site = Sshd::site(model::Ssh { port: Some(port), ..sshd.settings() }, None);
    let mut options = site.options("r1");
    options.deadlines = Deadlines { answer: SECOND * 2, stall: SECOND, ..Deadlines::default() };
    (site, options)
}

#[tokio::test]
#[ignore = "needs root and OpenSSH"]
async fn server_that_stops_during_the_login_times_out() {
    let sshd = &Sshd::start("").await;
    // During the version exchange, the key exchange, the login, and the start of the shell.
    let stops = [10, 700, 1700, 2600, 3300].map(|bytes| async move {
        let (site, mut options) = behind(sshd, &Wire::freezing_after(bytes)).await;
        let deadlines = &mut options.deadlines;
        (deadlines.accept, deadlines.login, deadlines.hello) = (SECOND, SECOND * 2, SECOND * 2);
        let started = Instant::now();
        let error = Session::open(site.host.as_ref(), options).await.err().unwrap();
        assert!(started.elapsed() < SECOND * 10, "{bytes} bytes: {:?}", started.elapsed());
        let silent = [HostErrorKind::Silent, HostErrorKind::Unreachable, HostErrorKind::Shell];
        assert!(silent.contains(&error.kind), "{bytes} bytes: {error:?}");
    });
    join_all(stops).await;
}

#[tokio::test]
#[ignore = "needs root and OpenSSH"]
async fn requests_over_a_silent_connection_time_out() {
    let sshd = Sshd::start("").await;
    let wire = Wire::default();
    let (site, mut options) = behind(&sshd, &wire).await;
    let mut sessions = Vec::new();
    for _ in 0..4 {
        sessions.push(Session::open(site.host.as_ref(), options.clone()).await.unwrap());
    }
    let [mut observation, mut lease, mut upload, close] = <[Session; 4]>::try_from(sessions).ok().unwrap();
    wire.freeze();
    let (id, value) = (SecretId::new("s"), Secret::new("x".repeat(4 << 20)));
    let started = Instant::now();
    let (observation, lease, upload, close) = tokio::join!(
        observation.gather("greet you", SECOND),
        lease.lease(),
        upload.put_secret(&id, &value),
        close.close(),
    );
    assert!(started.elapsed() < SECOND * 8, "{:?}", started.elapsed());
    for error in [observation.err(), lease.err(), upload.err(), close.err()] {
        assert_eq!(error.unwrap().kind, HostErrorKind::Disconnected);
    }
    // A new session fails as fast, whether it uses the same connection or a new one.
    (options.deadlines.accept, options.deadlines.login) = (SECOND, SECOND * 2);
    let started = Instant::now();
    assert!(Session::open(site.host.as_ref(), options).await.is_err());
    assert!(started.elapsed() < SECOND * 10, "{:?}", started.elapsed());
}

#[tokio::test]
#[ignore = "needs root and OpenSSH"]
async fn slow_upload_does_not_time_out() {
    let sshd = Sshd::start("").await;
    let wire = Wire::default();
    let (site, options) = behind(&sshd, &wire).await;
    let mut session = Session::open(site.host.as_ref(), options).await.unwrap();
    let bytes: Vec<u8> = (0..200_000_u32).map(|n| n.wrapping_mul(2_654_435_761).to_le_bytes()[3]).collect();
    let digest = Sha256Digest::of(&bytes);
    wire.limit_speed(60_000);
    let started = Instant::now();
    let path = site.path("archive");
    session.receive(&path, bytes.len() as u64, &digest, &mut bytes.as_slice(), &mut |_| {}).await.unwrap();
    assert!(
        started.elapsed() > SECOND * 2,
        "faster than the limit for a stalled write: {:?}",
        started.elapsed()
    );
    // An upload that stalls times out.
    let bytes = vec![7; 64 * 1024 * 1024];
    let digest = Sha256Digest::of(&bytes);
    wire.limit_speed(0);
    let mut sent = 0;
    let started = Instant::now();
    let error = session
        .receive(&site.path("other"), bytes.len() as u64, &digest, &mut bytes.as_slice(), &mut |done| {
            sent = done;
            wire.freeze();
        })
        .await
        .unwrap_err();
    assert_eq!(error.kind, HostErrorKind::Disconnected, "{error}");
    assert!(sent > 0 && started.elapsed() < SECOND * 8, "{:?}", started.elapsed());
    contract::wait_until("the host has deleted the partial file", || {
        std::fs::read_dir(site.root.path()).unwrap().all(|entry| entry.unwrap().file_name() != "other")
    })
    .await;
}
