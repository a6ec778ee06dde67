#!/bin/sh
# Breaks something on this host, and prints the unit or the file.
#   faults.sh FAULT CHOICE LINE    a fault of world/edits/walk.rs; a hand edit adds LINE
#   faults.sh Recover              ends failing logins
#   faults.sh DeleteKept FILE      deletes what `up` has kept of a hand edit
set -eu
state=/var/lib/kuboard-ha/kuboard

pick() { awk -v choice="$1" '{ all[NR] = $0 } END { print all[choice % NR + 1] }'; }
own_files() { awk '$1 == "file" { print $2 }' "$state/manifest" | sort; }
in_replica() { nsenter -n -t "$(docker inspect -f '{{.State.Pid}}' kuboard)" "$@"; }
services() {
	for unit in etcd questdb haproxy keepalived kuboard-etcd-proxy kuboard-etcd-watch kuboard-ha-metrics kuboard-ha-outgoing; do
		if own_files | grep -q "/$unit\.service" && systemctl is-active --quiet "$unit"; then echo "$unit"; fi
	done
	[ ! -e /etc/kuboard.env ] || echo kuboard
}

case $1 in
FailingLogins) in_replica iptables -I OUTPUT -p tcp -m multiport --dports 2379,2479 -j DROP ;;
Recover) in_replica iptables -D OUTPUT -p tcp -m multiport --dports 2379,2479 -j DROP 2>/dev/null || true ;;
LostQuorum) systemctl stop etcd ;;
StoppedDocker) systemctl stop docker.socket docker ;;
StoppedService | DeletedService)
	unit=$(services | pick "$2")
	case $1/$unit in
	Stopped*/kuboard) docker stop kuboard ;;
	*/kuboard) docker rm -f kuboard ;;
	Stopped*) systemctl stop "$unit" ;;
	*) systemctl stop "$unit" && rm -f "/etc/systemd/system/$unit.service" && systemctl daemon-reload ;;
	esac >/dev/null
	echo "$unit"
	;;
DeletedFile) rm -v "$(own_files | pick "$2")" ;;
EditedFile)
	file=$(own_files | pick "$2")
	# Users edit the balancer most often.
	[ $(($2 % 3)) != 0 ] || file=$(own_files | grep -x /etc/haproxy/haproxy.cfg || echo "$file")
	echo "$3" >>"$file"
	case $file in
	/etc/haproxy/haproxy.cfg) sed -i '/^frontend kuboard$/a\    http-request deny if { path /sso/auth }' "$file" && systemctl reload haproxy ;;
	/etc/etcd.env) sed -i 's|^\(ETCD_LISTEN_PEER_URLS=[a-z]*://\)[^:]*|\10.0.0.0|' "$file" && systemctl restart etcd ;;
	/etc/systemd/*) systemctl daemon-reload ;;
	esac
	echo "$file"
	;;
DeleteKept)
	rm -f "$2".edited*
	case $2 in *.service.d/*) rmdir --ignore-fail-on-non-empty "${2%/*}" 2>/dev/null || true ;; esac
	;;
esac
