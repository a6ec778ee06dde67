#!/bin/sh
# If this host has etcd's leader, passes the leadership to another voter that is connected. The argument is a number that selects the voter.
command -v etcdctl >/dev/null && systemctl -q is-active etcd || exit 0
own=$(etcdctl --command-timeout=2s endpoint status | awk -F ', ' '/, true, false, [0-9]/ { print $2 }')
[ -n "$own" ] || exit 0

# The leader would drop all writes while it waits for a voter that is down.
connected=$(curl -fsS http://127.0.0.1:2379/metrics | awk -F '"' '/^etcd_network_active_peers.* 1$/ { printf " %s ", $4 }')
next=$(etcdctl member list | awk -F ', ' -v connected="$connected" -v choice="$1" '
	index(connected, " " $1 " ") && $2 == "started" && $NF == "false" { voters[count++] = $1 }
	END { if (count) print voters[choice % count] }')
[ -z "$next" ] || etcdctl move-leader "$next" || true
