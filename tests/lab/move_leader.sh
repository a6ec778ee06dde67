#!/bin/sh
# If this host has etcd's leader, passes the leadership to another voter. The argument is a number that selects the voter.
command -v etcdctl >/dev/null && systemctl -q is-active etcd || exit 0
own=$(etcdctl --command-timeout=2s endpoint status | awk -F ', ' '/, true, false, [0-9]/ { print $2 }')
[ -n "$own" ] || exit 0

next=$(etcdctl member list | awk -F ', ' -v own="$own" -v choice="$1" '
	$1 != own && $2 == "started" && $NF == "false" { voters[count++] = $1 }
	END { if (count) print voters[choice % count] }')
[ -z "$next" ] || etcdctl move-leader "$next" || true
