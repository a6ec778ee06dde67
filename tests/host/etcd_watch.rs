//! The watch and the probe that meets its rules, with imitated answers, connections and rules. The lab `lifecycle` runs the real ones.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::process::Command;

/// Each line of the input is a round, with one letter for each of the members `0 1 2`: serves, serves late, fails or refuses. A capital letter means
/// that the replica has no connection to it.
const STUBS: &str = r#"
members=(0 1 2) rules=(. . .)
declare -A words=([s]=serves [l]=serves [f]=fails [r]=refuses)
find_replica() { process=/proc/replica; }
prove() { :; }
insert() { rule --insert "$1"; }
connections() { [[ ${round:$1:1} != [slfr] ]] || echo established; }
rule() { if [ "$1" = --insert ]; then rules[$2]=x; else [ "${rules[$2]}" = x ] && rules[$2]=.; fi; }
ask() {
    [ -z "$round" ] || printf '%s' "${rules[@]}" ' ' >&2
    read -r round || exit 0
    serving=() prompt=()
    for member in "${members[@]}"; do
        letter=${round:member:1}
        [ "${letter,}" = l ] || prompt+=("$member")
        answer[$member]=${words[${letter,}]}
        [ "${answer[$member]}" != serves ] || serving+=("$member")
    done
}
own=$OWN
post() {
    case $1 in
    cluster/*) echo '{"members":[{"ID":"70","peerURLs":["http://0:2380"]},{"ID": "71", "peerURLs":["http://1:2380"]}]}' ;;
    *) printf '%s ' "$2" >&4 && echo 'HTTP/1.0 200 OK' ;;
    esac
}
exec 4>&2 < <(printf '%s\n' $ROUNDS)
"#;

/// The watch before its main loop, and the rest.
fn watch() -> (&'static str, &'static str) {
    include_str!("../golden/kuboard/etcd-watch").split_once("\nif find_replica; then").unwrap()
}

/// For each round, an `x` for each member that the replica must then avoid.
fn rules(rounds: &str) -> String {
    decisions("none", rounds)
}

/// The same on the host of a member, also with each request to pass the leadership on.
fn decisions(own: &str, rounds: &str) -> String {
    let (functions, main) = watch();
    let script = format!("{functions}{STUBS}if find_replica; then{main}").replace("/etc/kuboard.env", "/");

    let output =
        Command::new("bash").args(["-c", &script]).envs([("ROUNDS", rounds), ("OWN", own)]).output().unwrap();
    String::from_utf8(output.stderr).unwrap().trim().to_owned()
}

#[test]
fn only_a_member_that_is_worse_than_another_is_avoided() {
    for (case, rounds, expected) in [
        ("two failures in a row", "ssf sss ssf ssf", "... ... ... ..x"),
        ("an election", "fff fff fff sff sss", "... ... ... ... ..."),
        ("a lost quorum", "ssf ssf ffF", "... ..x ..."),
        ("a restart", "ssR ssR ssF ssF ssS", "... ... ... ... ..."),
        ("a firewall that rejects", "ssr ssr", "... ..x"),
        (
            "one that rejects only the watch",
            "ssr ssr ssR ssr ssr ssr ssr ssr ssR ssR",
            "... ..x ... ... ... ... ... ..x ..x ..x",
        ),
        ("the replica's last connections", "Sff Sff sff", "... ... .xx"),
        ("two lost packets", "ssl sss ssl ssS", "... ... ..x ..x"),
        ("this host is busy", "lll sss lll", "... ... ..."),
        ("another member fails", "ssf ssf ssS RsS", "... ..x ..x ..."),
    ] {
        assert_eq!(rules(rounds), expected, "{case}");
    }
}

#[test]
fn member_returns_after_15_good_rounds_in_a_row() {
    let rounds = format!("ssf ssf {}ssF {}", "ssS ".repeat(10), "ssS ".repeat(15));

    assert_eq!(rules(&rounds), format!("... {}...", "..x ".repeat(26)));
}

#[test]
fn host_that_loses_packets_to_all_others_passes_the_leadership_on_once() {
    assert_eq!(decisions("2", "lss sss sss"), "... ... ...");
    assert_eq!(decisions("2", "sls lss sss"), r#"... {"targetID":"71"} ... ..."#);
    assert_eq!(decisions("2", "lls lls").matches("target").count(), 0, "no other member is reachable");
}

#[test]
#[ignore = "waits 1 s in each round"]
fn subshell_is_kept_only_while_it_gets_answers() {
    const OK: Option<&str> = Some("HTTP/1.0 200 OK\r\n\r\n");
    let replies = [OK, Some("HTTP/1.0 503 No\r\n\r\n"), OK, None, OK, Some("SSH-2.0\n"), Some(""), OK];
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for (reply, stream) in replies.into_iter().zip(listener.incoming()) {
            let mut stream = stream.unwrap();
            // Without a reply, this reads until the watch gives up.
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            lines.take_while(|line| reply.is_none() || !line.is_empty()).for_each(drop);
            stream.write_all(reply.unwrap_or_default().as_bytes()).unwrap();
        }
    });

    let rounds = format!(
        r#"
        members=(127.0.0.1) port={port} misses[127.0.0.1]=1 counts=()
        for _ in {{0..8}}; do
            ask
            [ "${{askers[*]}}" = "$last" ] && which=same || which=other
            last=${{askers[*]}} open=(/proc/$$/fd/*)
            [ -n "$last" ] || which=none counts[${{#open[@]}}]=seen
            printf '%s ' "${{answer[*]}}:$which"
        done
        printf '%s' "${{#counts[@]}}""#
    );
    let output = Command::new("bash").args(["-c", &format!("{}{rounds}", watch().0)]).output().unwrap();

    // The last word: without a subshell, the number of open files is always the same.
    assert_eq!(
        String::from_utf8(output.stdout).unwrap(),
        "serves:other fails:same serves:same fails:none serves:other fails:none fails:none serves:other refuses:none 1"
    );
}

/// What the probe prints about one member. Each word of `$TRIES` is the result of a connection.
fn probed(tries: &str, rules: &str) -> String {
    const STUBS: &str = r#"
        container=kuboard targets=10.0.0.1=2379
        find_replica() { process=/proc/self; }
        capture() { captured=$(timeout "$@"); }
        timeout() {
            case $* in *iptables*) echo "$RULES" && return ;; esac
            echo "entered $targets;"
            read -r try
            case $try in opens) echo "<10.0.0.1=2379>" ;; silent) return 124 ;; esac
        }
    "#;
    let probe = include_str!("../../src/services/health/probe.sh");
    let script = format!("{STUBS}printf '%s\\n' $TRIES | {{\n{probe}}}");

    let variables = [("TRIES", tries), ("RULES", rules), ("STATE", "/")];
    let output = Command::new("sh").args(["-c", &script]).envs(variables).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().filter_map(|line| line.strip_suffix(" 10.0.0.1 2379")).collect::<Vec<_>>().join(" ")
}

#[test]
fn rule_that_was_just_lifted_is_no_broken_connection() {
    let rule =
        "-A OUTPUT -d 10.0.0.1/32 -p tcp -m tcp --dport 2379 -m comment --comment kuboard-ha -j REJECT";

    assert_eq!(probed("refused opens", ""), "");
    assert_eq!(probed("refused refused", ""), "unreachable");
    assert_eq!(probed("refused refused", rule), "avoided unreachable");
    assert_eq!(probed("silent opens", ""), "unreachable", "no limit runs out twice");
}
