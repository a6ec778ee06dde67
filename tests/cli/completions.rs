//! The completion scripts, tried by pressing Tab in real shells in tmux.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::process::Command;
use std::time::{Duration, Instant};

const PROGRAM: &str = env!("CARGO_BIN_EXE_kuboard-ha");

/// What is typed before Tab, and what it must become.
const WORDS: [(&str, &str); 5] = [
    ("stat", "status"),
    ("status --hi", "status --history"),
    ("up --rot", "up --rotate-secrets"),
    ("explain etcd.lost-q", "explain etcd.lost-quorum"),
    ("logs --on load", "logs --on load_balancer"),
];

struct Shell(tempfile::TempDir);

impl Shell {
    fn start(command: &str) -> Self {
        let shell = Self(tempfile::tempdir().unwrap());
        std::os::unix::fs::symlink(PROGRAM, shell.0.path().join("kuboard-ha")).unwrap();
        shell.tmux(&["-f", "/dev/null", "new-session", "-d", "-x", "200", "-y", "50", command]);
        shell
    }

    fn tmux(&self, arguments: &[&str]) -> String {
        let home = self.0.path();
        let mut tmux = Command::new("tmux");
        tmux.arg("-S").arg(home.join("socket")).args(arguments).current_dir(home);
        tmux.env("HOME", home).env("PATH", format!("{}:/usr/bin:/bin", home.display()));
        String::from_utf8(tmux.output().unwrap().stdout).unwrap()
    }

    fn press(&self, text: &str, key: &str) {
        self.tmux(&["send-keys", "-l", text]);
        self.tmux(&["send-keys", key]);
    }

    #[track_caller]
    fn shows(&self, text: &str) {
        let started = Instant::now();
        loop {
            let screen = self.tmux(&["capture-pane", "-p"]);
            if screen.contains(text) {
                return;
            }
            assert!(started.elapsed() < Duration::from_secs(60), "no `{text}` in:\n{screen}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        self.tmux(&["kill-server"]);
    }
}

fn completes(command: &str, load: &str) {
    let shell = Shell::start(command);
    shell.press(&format!("{load}; echo load''ed"), "Enter");
    shell.shows("loaded");

    for (typed, completed) in WORDS {
        shell.press(&format!("kuboard-ha {typed}"), "Tab");
        shell.shows(&format!("kuboard-ha {completed}"));
        shell.tmux(&["send-keys", "C-u"]);
    }
}

#[test]
#[ignore = "needs tmux"]
fn bash_completes_commands_options_and_values() {
    completes("bash --norc", "kuboard-ha completions bash >script; . ./script");
}

#[test]
#[ignore = "needs tmux and zsh"]
fn zsh_completes_commands_options_and_values() {
    completes(
        "zsh -f",
        "kuboard-ha completions zsh >_kuboard-ha; fpath+=$PWD; autoload compinit; compinit -u",
    );
}

#[test]
#[ignore = "needs tmux and fish"]
fn fish_completes_commands_options_and_values() {
    completes("fish --no-config", "set fish_autosuggestion_enabled 0; kuboard-ha completions fish | source");
}
