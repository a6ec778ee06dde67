//! The connection test that imitates a container.

use std::process::Command;

/// Kills the test after its first program, then after its second, and so on, until it reaches its end. No link may stay.
const KILL_EVERYWHERE: &str = r#"
set -eu
mkdir -p /run/netns && mount -t tmpfs none /run/netns && mount -t sysfs none /sys
ip link set lo up && ip address add 10.99.90.1/32 dev lo
if [ "$bridge" = present ]; then
    ip link add present type bridge && ip address add 10.99.91.1/29 dev present && ip link set present up
fi
timeout 120 python3 -c 'import socket, signal; server = socket.create_server(("", 80)); signal.pause()' >/dev/null 2>&1 &
trap "kill $!" EXIT
timeout 120 bash -c 'until : >/dev/tcp/10.99.90.1/80; do sleep 0.01; done' 2>/dev/null

for programs in $(seq 30); do
    status=0
    said=$(programs=$programs sh -c '. src/facts/connections.sh
        counted() { command "$@" && { [ $((programs -= 1)) != 0 ] || kill -9 $$; }; }
        ip() { counted ip "$@"; }
        nsenter() { counted nsenter "$@"; }
        connect_from_container "$bridge" 10.99.91.1/29 10.99.91.6/29 10.99.90.1 80') || status=$?
    timeout 120 sh -c 'while ip link show type veth | grep -q .; do sleep 0.01; done' || { ip address >&2; exit 1; }
    [ "$status" = 137 ] || break
done
[ "$programs" -gt 5 ] && echo "$said"
"#;

#[test]
#[ignore = "needs root and python3"]
fn killed_test_leaves_no_link_in_the_network_of_the_replicas() {
    for bridge in ["missing", "present"] {
        let mut command = Command::new("unshare");
        command.args(["--net", "--mount", "bash", "-c", KILL_EVERYWHERE]).env("bridge", bridge);
        let output = command.output().unwrap();

        assert_eq!(String::from_utf8_lossy(&output.stdout), "container 80 yes\n", "{bridge}: {output:?}");
    }
}
