//! The decisions of the watch, with imitated answers, connections and rules. The lab `lifecycle` runs the real ones.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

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

/// For each round, an `x` for each member that the replica must then avoid.
fn rules(rounds: &str) -> String {
    decisions("none", rounds)
}

/// The same on the host of a member, also with each request to pass the leadership on.
fn decisions(own: &str, rounds: &str) -> String {
    let script = include_str!("../golden/kuboard/etcd-watch").replace("/etc/kuboard.env", "/");
    let (functions, main) = script.split_once("\nif find_replica; then").unwrap();

    let script = format!("{functions}{STUBS}if find_replica; then{main}");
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
