//! The scripts in a real shell on this machine, with stubs for journalctl, systemctl and Docker.

use std::process::Command;
use std::sync::Arc;

use tempfile::TempDir;
use tokio::sync::mpsc::{Receiver, channel};

use super::*;
use crate::host::Transport;
use crate::host::local::Local;
use crate::host::session::SessionOptions;
use crate::inventory::Service;
use crate::run::Secrets;
use crate::shell::RUNTIME;

const LIMIT: Duration = Duration::from_secs(120);
const DOCKER: &str = r#"case $1 in inspect) echo id start true; exit ;; esac"#;

/// A host whose programs are these scripts. They run in its folder, and its secret is `12`.
fn host(programs: &[(&str, &str)]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(folder.path().join("lab/secrets")).unwrap();
    std::fs::write(folder.path().join("lab/secrets/short"), "12").unwrap();
    for (name, text) in [("systemctl", ""), ("journalctl", ""), ("docker", DOCKER)].iter().chain(programs) {
        // A file that this process has written cannot run while the child of another test still has it open.
        let write = r#"printf '#!/bin/sh\ncd %s\n%s\n' "$PWD" "$1" >"$0" && chmod +x "$0""#;
        let written = Command::new("sh").args(["-c", write, name, text]).current_dir(&folder).status();
        assert!(written.unwrap().success());
    }
    folder
}

/// Reads the logs of Kuboard on these hosts, until the task is aborted.
fn start(hosts: &[&TempDir], follow: bool) -> (tokio::task::JoinHandle<()>, Receiver<LogEvent>) {
    let mut members = BTreeMap::new();
    let mut request = LogRequest { sources: BTreeMap::new(), since: Duration::ZERO, follow };
    for (index, folder) in hosts.iter().enumerate() {
        let path = folder.path().to_str().unwrap();
        let local = Local::new(&format!("host{index}")).path(path);
        let options =
            SessionOptions { state_root: path.to_owned(), ..SessionOptions::new("lab", "run", RUNTIME) };
        request
            .sources
            .insert(local.name().clone(), LogSource::of_service(Service::Kuboard).into_iter().collect());
        members.insert(local.name().clone(), (Arc::new(local) as Arc<dyn Transport>, options));
    }
    let (output, events) = channel(8);
    let task = tokio::spawn(async move {
        let (fleet, mask) = (&Fleet::new(members, 1), LogMask::new(&Secrets::default()).unwrap());
        let logins = Semaphore::new(1);
        LogRun { fleet, request: &request, mask, clocks: Clocks::default(), logins, output }.read().await;
    });
    (task, events)
}

async fn next(events: &mut Receiver<LogEvent>) -> Option<String> {
    Some(match tokio::time::timeout(LIMIT, events.recv()).await.unwrap()? {
        LogEvent::Line(line) => format!("{} {} {}", line.host, line.source.name, line.text),
        LogEvent::Unreadable { log, error, .. } => format!("{log}: {error}"),
        other => format!("{other:?}"),
    })
}

async fn all(hosts: &[&TempDir]) -> Vec<String> {
    let (_, mut events) = start(hosts, false);
    let mut texts = Vec::new();
    while let Some(text) = next(&mut events).await {
        texts.push(text);
    }
    texts
}

#[tokio::test]
async fn logs_are_merged_on_the_clock_of_this_machine() {
    let docker = format!("{DOCKER}; echo 2001-09-09T12:00:00Z first 12; echo 2001-09-09T12:50:00Z third >&2");
    let exact = host(&[("docker", &docker)]);
    // The entry is from 13:30, on a clock that is one hour ahead.
    let journal = r"printf 'Sun [s=1;t=%x;x=12]\n    UNIT=docker.service\n    MESSAGE=second 12 \377\n' 1000042200000000";
    let date = "echo $(($(PATH=/usr/bin:/bin date +%s%N) + 3600000000000))";
    let ahead = host(&[("journalctl", journal), ("date", date)]);
    assert_eq!(
        all(&[&exact, &ahead]).await,
        ["host0 kuboard first ***", "host1 docker second *** \u{fffd}", "host0 kuboard third"]
    );
}

#[tokio::test]
async fn stopped_docker_is_not_called() {
    let stopped = host(&[("systemctl", "exit 3"), ("docker", ": >called")]);
    assert_eq!(all(&[&stopped]).await, ["DockerStopped(HostName(\"host0\"))"]);
    assert!(!stopped.path().join("called").exists());
}

#[tokio::test]
async fn missing_container_is_no_error() {
    let fresh = host(&[("docker", "echo 'Error: No such container: kuboard' >&2; exit 1")]);
    assert_eq!(all(&[&fresh]).await, Vec::<String>::new());
}

#[tokio::test]
async fn log_driver_that_cannot_be_read_is_reported() {
    let docker = format!("{DOCKER}; echo 'logging driver does not support reading' >&2; exit 1");
    assert_eq!(
        all(&[&host(&[("docker", &docker)])]).await,
        ["the Kuboard container's log: logging driver does not support reading"]
    );
}

#[tokio::test]
async fn followed_lines_arrive_at_once_and_no_process_stays() {
    let docker = format!(
        r"{DOCKER}; echo 2001-09-09T12:00:00Z old
        case $* in *--follow*) echo $$ >pid; printf '2001-09-09T12:00:0%sZ n\0ew\n' 1 2; exec sleep 300 ;; esac"
    );
    let folder = host(&[("docker", &docker)]);
    let (task, mut events) = start(&[&folder], true);
    for text in ["old", "new", "new"] {
        assert_eq!(next(&mut events).await.unwrap(), format!("host0 kuboard {text}"));
    }
    let pid = std::fs::read_to_string(folder.path().join("pid")).unwrap();
    // A process that has ended has no command line, even if nobody reaps it.
    let runs = || std::fs::read(format!("/proc/{}/cmdline", pid.trim())).is_ok_and(|line| !line.is_empty());
    task.abort();
    let ended = async {
        while runs() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(LIMIT, ended).await.unwrap();
}
