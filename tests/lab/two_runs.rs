//! Two runs at once from two machines, killed and interrupted runs, and a host with a wrong clock. All connections go through a
//! bastion, because Ctrl-C at the terminal must not end the connection to it.

use std::process::Command;

use serde_json::Value;

use crate::checks::is_healthy;
use crate::course::Course;
use crate::lab::{Image, Lab};
use crate::poll::until;
use crate::tool::Outcome;

/// Blocks every `systemctl restart` on a host while `/run/gate` exists.
const SHIM: &str = r#"cat >/usr/local/sbin/systemctl <<'SHIM'
#!/bin/sh
case " $* " in *" restart "*) : >/run/held; while [ -e /run/gate ]; do sleep 0.05; done ;; esac
exec /usr/bin/systemctl "$@"
SHIM
chmod 755 /usr/local/sbin/systemctl"#;
const BLOCKED_HOST: &str = "node-2";

#[test]
#[ignore = "needs root and Docker"]
fn two_runs_from_two_machines() {
    let lab = Lab::boot("two_runs", "10.99.36", Image::Full, "three", |text| {
        text.replace("ssh: { user: root,", "ssh: { user: root, proxy_jump: root@10.99.36.11,").replace(
            "  version: 3.5.6\n",
            "  version: 3.5.6\n  settings: { ETCD_SNAPSHOT_COUNT: \"20000\" }\n",
        )
    });
    let mut course = Course::new(&lab);
    course.must("of two first runs, one builds the cluster and the other stops and names it", first_runs);
    course.step("the history names the users, and an old inventory causes a warning", history);
    course.step("a wrong clock on a host is reported and does no harm", wrong_clock);
    course.step("a run waits for the step of a killed run and removes its files", orphan);
    course.step("it also waits if the host looks unfit during that step", blocked_by_orphan);
    course.step("Ctrl-C ends a run after the current steps, a second Ctrl-C ends it at once", terminal);
    course.step("SIGTERM and SIGHUP end a run after the current steps, and the next run continues", signals);
    course.step("a closed stdout and stderr do not stop a run", closed_outputs);
    course.end();
}

fn first_runs(lab: &Lab) {
    let one = lab.start(&["up", "-o", "json"]);
    let two = lab.start_from("elsewhere", &["up", "-o", "json"]);
    let (one, two) = std::thread::scope(|scope| {
        let two = scope.spawn(|| two.finish());
        (one.finish(), two.join().unwrap())
    });
    lab.record(&one);
    lab.record(&two);
    let (builder, other) = if one.code == Some(0) { (one, two) } else { (two, one) };
    assert_eq!(builder.exits(0).last_event()["result"], "converged");
    other.exits(9);
    lab.up_changes_nothing();
}

/// Ben has an old copy of the inventory that Ana has changed.
fn history(lab: &Lab) {
    let up_by = |user: &str| {
        let run = lab.start_from(user, &["up", "-o", "json"]).finish();
        lab.record(&run);
        run.exits(0)
    };
    let old = lab.inventory.text();
    lab.inventory.edit("20000", "20500");
    up_by("ana");
    lab.inventory.write(&old);
    let undone = up_by("ben");
    undone.finds("inventory.undoes-changes").says("ETCD_SNAPSHOT_COUNT: 20500 -> 20000");
    undone.says("ana on ");
    // Without quorum.
    lab.hosts_do("kill", &["node-2", "node-3"]);
    let history = lab.run(&["status", "--history", "-o", "json"]).exits(0).document();
    lab.hosts_do("start", &["node-2", "node-3"]);
    let runs = history["runs"].as_array().unwrap();
    let user = |run: &Value| run["started_by"].as_str().unwrap().split(' ').next().unwrap().to_owned();
    assert_eq!((user(&runs[0]), user(&runs[1]), runs.len()), ("ben".into(), "ana".into(), 3), "{history:#}");
    let change = |before: &str, after: &str| serde_json::json!([{ "key": "etcd.settings.ETCD_SNAPSHOT_COUNT", "before": before, "after": after }]);
    assert_eq!(runs[0]["changes"], change("20500", "20000"));
    assert_eq!(runs[1]["changes"], change("20000", "20500"));
    assert!(runs.iter().all(|run| run["result"]["exit"] == 0), "{history:#}");
    assert_eq!(history["unreachable"], serde_json::json!(["node-2", "node-3"]));
    lab.until_status("healthy", is_healthy);
    lab.up_changes_nothing();
}

fn wrong_clock(lab: &Lab) {
    // All hosts of a lab share this machine's clock, so a fake `date` reports another time.
    let shim = "printf '#!/bin/sh\\nexec /bin/date -d \"%s\" \"$@\"\\n' '+3 hours' >/usr/local/sbin/date; \
                chmod 755 /usr/local/sbin/date";
    lab.exec("node-3", shim);
    lab.run(&["check"]).exits(0).says("clock");
    lab.up_changes_nothing();
    lab.exec("node-3", "rm /usr/local/sbin/date");
}

fn orphan(lab: &Lab) {
    move_leader(lab);
    block_restart(lab, "20000", "30000");
    let mut killed = lab.start(&["up", "-o", "json"]);
    wait_for_restart(lab);
    let folders = format!("kuha-{}-", killed.pid());
    assert!(!in_tmp(&folders).is_empty());
    killed.kill();
    lab.record(&killed.finish());
    let mut next = lab.start_from("elsewhere", &["up", "-o", "json"]);
    while let Some(event) = next.next_event() {
        assert_ne!(
            event["kind"], "step-started",
            "a step started while the step of the killed run was still running"
        );
        if event["kind"] == "lease-awaited" {
            let holder = event["holder"].as_str().unwrap();
            assert!(holder.contains(" on ") && holder.contains(", started "), "{event}");
            break;
        }
    }
    unblock_restart(lab);
    let next = next.finish();
    lab.record(&next);
    assert_eq!(next.exits(0).last_event()["result"], "converged");
    lab.up_changes_nothing();
    // The connections of the killed run end within seconds. The next run removes their folders.
    until("nothing of the killed run is left in the temporary folder", || {
        lab.run(&["status", "-o", "json"]).exits(0);
        let left = in_tmp(&folders);
        if left.is_empty() { Ok(()) } else { Err(format!("{left:?}")) }
    });
}

fn blocked_by_orphan(lab: &Lab) {
    move_leader(lab);
    block_restart(lab, "30000", "35000");
    let mut killed = lab.start(&["up", "-o", "json"]);
    wait_for_restart(lab);
    killed.kill();
    lab.record(&killed.finish());
    // Without this folder, the host seems to have no systemd. That stands for any finding that blocks a run.
    lab.exec(BLOCKED_HOST, "mv /run/systemd/system /run/systemd/away");
    lab.run(&["plan", "-o", "json"]).exits(5);

    let mut next = lab.start(&["up", "-o", "json"]);
    while next.next_event().is_some_and(|event| event["kind"] != "lease-awaited") {}
    lab.exec(BLOCKED_HOST, "mv -T /run/systemd/away /run/systemd/system");
    unblock_restart(lab);
    let next = next.finish();
    lab.record(&next);
    assert_eq!(next.exits(0).last_event()["result"], "converged");
    lab.up_changes_nothing();
}

/// Makes another member the leader if necessary. The leader restarts last, so the next run would have nothing left to do.
fn move_leader(lab: &Lab) {
    let etcd = &lab.status()["etcd"];
    if etcd["leader"] == BLOCKED_HOST {
        let members = etcd["members"].as_array().unwrap();
        let other = members.iter().find(|member| member["name"] != BLOCKED_HOST).unwrap();
        lab.exec(BLOCKED_HOST, &format!("etcdctl move-leader {}", other["id"].as_str().unwrap()));
    }
}

fn in_tmp(prefix: &str) -> Vec<String> {
    let tmp = std::env::var("XDG_RUNTIME_DIR").unwrap_or("/tmp".to_owned());
    let names =
        std::fs::read_dir(tmp).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.starts_with(prefix)).collect()
}

fn terminal(lab: &Lab) {
    block_restart(lab, "35000", "40000");
    let screen = Screen::start(lab);
    wait_for_restart(lab);
    screen.interrupt();
    screen.shows("SIGINT");
    unblock_restart(lab);
    let end = screen.end();
    end.says("interrupted");
    // Now with a second Ctrl-C, which leaves a step running on the host.
    lab.exec(BLOCKED_HOST, ": >/run/gate; rm -f /run/held");
    lab.inventory.edit("40000", "50000");
    let screen = Screen::start(lab);
    wait_for_restart(lab);
    screen.interrupt();
    screen.shows("SIGINT");
    screen.interrupt();
    screen.end();
    lab.exec(BLOCKED_HOST, "test -e /run/gate");
    unblock_restart(lab);
    lab.up();
}

fn signals(lab: &Lab) {
    for (signal, from, to) in [("TERM", "50000", "51000"), ("HUP", "51000", "52000")] {
        move_leader(lab);
        block_restart(lab, from, to);
        let mut up = lab.start(&["up", "-o", "json"]);
        wait_for_restart(lab);
        up.signal(signal);
        while up.next_event().expect("up reports the signal")["kind"] != "interrupted" {}
        lab.exec(BLOCKED_HOST, "test -e /run/gate");
        unblock_restart(lab);
        let end = up.finish();
        lab.record(&end);
        let end = end.exits(130);
        assert_eq!(end.last_event()["result"], "interrupted");
        let steps = |kind: &str| {
            let events = end.stdout.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
            let mut steps: Vec<String> = events
                .filter(|event| event["kind"] == kind)
                .map(|event| format!("{} {}", event["job"], event["step"]))
                .collect();
            steps.sort();
            steps
        };
        assert_eq!(steps("step-started"), steps("step-finished"), "a step did not finish");
        until("the lease is released", || {
            lab.try_exec(
                BLOCKED_HOST,
                "for lease in /var/lib/kuboard-ha/*/lease; do flock -n \"$lease\" true || exit 1; done",
            )
        });
        let next = lab.start(&["up", "-o", "json"]).finish();
        lab.record(&next);
        assert_eq!(next.exits(0).last_event()["result"], "converged");
        lab.up_changes_nothing();
    }
}

fn closed_outputs(lab: &Lab) {
    let up = format!("{} up {}", env!("CARGO_BIN_EXE_kuboard-ha"), lab.inventory.path().display());
    // A reader that closes its end after one line, and closed outputs.
    for (from, to, output) in [
        ("52000", "60000", "-o json 2>&- | head -n 1"),
        ("60000", "61000", "-o plain 2>&1 | head -n 1"),
        ("61000", "62000", "-o plain >&- 2>&-"),
    ] {
        lab.inventory.edit(from, to);
        let script = format!("{up} {output}; exit \"${{PIPESTATUS[0]}}\"");
        let status = lab.with_variables(Command::new("bash").args(["-c", &script])).status().unwrap();
        assert_eq!(status.code(), Some(0), "{script}");
        lab.up_changes_nothing();
    }
}

/// Changes an etcd setting, and blocks the run when it restarts a member.
fn block_restart(lab: &Lab, from: &str, to: &str) {
    lab.exec(BLOCKED_HOST, SHIM);
    lab.exec(BLOCKED_HOST, ": >/run/gate; rm -f /run/held");
    lab.inventory.edit(from, to);
}

fn wait_for_restart(lab: &Lab) {
    until("the restart is blocked", || lab.try_exec(BLOCKED_HOST, "test -e /run/held"));
}

fn unblock_restart(lab: &Lab) {
    lab.exec(BLOCKED_HOST, "rm -f /run/gate");
}

/// `up --yes` in a terminal (tmux).
struct Screen<'a> {
    lab: &'a Lab,
    socket: String,
}

impl<'a> Screen<'a> {
    fn start(lab: &'a Lab) -> Self {
        let socket = lab.file("tmux").to_string_lossy().into_owned();
        let screen = Self { lab, socket };
        let up = format!("{} up --yes {}", env!("CARGO_BIN_EXE_kuboard-ha"), lab.inventory.path().display());
        let state = lab.file("stty");
        let _ = std::fs::remove_file(lab.file("stty.after"));
        let script = format!(
            "stty -g >{0}.before; {up}; echo \"ended with $?\"; stty -g >{0}.after; exec sleep 600",
            state.display()
        );
        let mut tmux =
            screen.tmux(&["-f", "/dev/null", "new-session", "-d", "-x", "120", "-y", "50", "bash", "-c"]);
        let started = lab.with_variables(tmux.arg(script)).status().unwrap();
        assert!(started.success(), "tmux is missing: apt-get install tmux");
        screen
    }

    fn tmux(&self, arguments: &[&str]) -> Command {
        let mut tmux = Command::new("tmux");
        tmux.args(["-S", &self.socket]).args(arguments);
        tmux
    }

    fn ask(&self, arguments: &[&str]) -> String {
        let output = self.tmux(arguments).output().unwrap();
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    fn interrupt(&self) {
        self.ask(&["send-keys", "C-c"]);
    }

    fn shows(&self, words: &str) {
        until(words, || {
            let screen = self.ask(&["capture-pane", "-p"]);
            let flat = screen.split_whitespace().collect::<Vec<_>>().join(" ");
            if flat.contains(words) { Ok(()) } else { Err(screen) }
        });
    }

    /// The run must end with 130 and leave the terminal as it was.
    fn end(self) -> Outcome {
        self.shows("ended with 130");
        assert_eq!(
            self.ask(&["display-message", "-p", "#{cursor_flag}"]).trim(),
            "1",
            "the cursor is hidden"
        );
        let state = |name: &str| std::fs::read_to_string(self.lab.file(name)).unwrap();
        until("stty has printed its state", || {
            let is_written = self.lab.file("stty.after").metadata().is_ok_and(|file| file.len() > 0);
            if is_written { Ok(()) } else { Err(String::new()) }
        });
        assert_eq!(state("stty.before"), state("stty.after"));
        let stdout = self.ask(&["capture-pane", "-p"]);
        self.ask(&["kill-server"]);
        Outcome {
            command: "up at a terminal".into(),
            code: Some(130),
            stdout,
            stderr: String::new(),
            seconds: 0.0,
        }
    }
}
