//! The decisions of the watch, with imitated answers, connections and rules. The lab `lifecycle` runs the real ones.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::process::Command;

/// Each line of the input is a round, with one letter for each of the members `0 1 2`: serves, fails or refuses. A capital letter means
/// that the replica has no connection to it.
const STUBS: &str = r#"
members=(0 1 2) rules=(. . .)
declare -A words=([s]=serves [f]=fails [r]=refuses)
find_replica() { process=/proc/replica; }
connections() { [[ ${round:$1:1} != [sfr] ]] || echo established; }
rule() { if [ "$1" = --insert ]; then rules[$2]=x; else [ "${rules[$2]}" = x ] && rules[$2]=.; fi; }
ask() {
    [ -z "$round" ] || printf '%s' "${rules[@]}" ' ' >&2
    read -r round || exit 0
    serving=()
    for member in "${members[@]}"; do
        letter=${round:member:1}
        answer[$member]=${words[${letter,}]}
        [ "${answer[$member]}" != serves ] || serving+=("$member")
    done
}
exec < <(printf '%s\n' $ROUNDS)
"#;

/// For each round, an `x` for each member that the replica must then avoid.
fn rules(rounds: &str) -> String {
    let script = include_str!("../golden/kuboard/etcd-watch").replace("/etc/kuboard.env", "/");
    let (functions, main) = script.split_once("\nif find_replica; then").unwrap();

    let script = format!("{functions}{STUBS}if find_replica; then{main}");
    let output = Command::new("bash").args(["-c", &script]).env("ROUNDS", rounds).output().unwrap();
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
        ("the replica's last connections", "Sff Sff sff", "... ... .xx"),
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
