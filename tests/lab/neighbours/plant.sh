# shellcheck shell=sh
# Plants files of others, with names like ours. Argument: `before` the first up, `after` it, or `list` to print their present state.
set -eu
state=/var/lib/kuboard-ha/kuboard

# describe PATH : its owner, mode and content, and whether its owner reaches it.
describe() {
	reach=$(setpriv --reuid="$(stat -c %u "$1")" --regid=65534 --clear-groups cat "$1" >/dev/null 2>&1 && echo reachable || echo hidden)
	echo "$1 $(stat -c '%u:%g %a' "$1") $(cksum <"$1") $reach"
}

# plant DIRECTORY OWNER NAME...
plant() {
	directory=$1 owner=$2
	shift 2
	[ -d "$directory" ] || return 0
	for name; do
		[ ! -e "$directory/${name%%/*}" ] || { echo "$directory/$name is taken" >&2 && exit 1; }
		mkdir -p "$(dirname "$directory/$name")"
		echo "$name of $owner" >"$directory/$name"
		chown -R "$owner:" "$directory/${name%%/*}"
		describe "$directory/$name" >>/root/planted
	done
}

# backup DIRECTORY NAME LINE : a backup of another installation, old enough to be pruned.
backup() {
	plant "$1" root "$2/etcd.db"
	printf '%s\n' 'taken 1600000000' 'revision 5' 'size 9' 'users 1' 'clusters 0' 'lineage 2' 'generation 0' 'reason scheduled' "$3" >"$1/$2/info"
	describe "$1/$2/info" >>/root/planted
}

case $1 in
list) cut -d ' ' -f 1 /root/planted | while read -r path; do describe "$path" || true; done ;;
before | beside)
	mkdir -p /mnt/store/audit-log /mnt/empty /srv/shared "$state" /opt/kuboard-ha /usr/libexec/keepalived /usr/local/libexec
	[ -L "$state/backups" ] || ln -s /mnt/store "$state/backups"
	plant /mnt/store root new/dump copy-of-mysql.sql 20250101T000000Z-mysql/dump replaced/a/b failed
	plant /mnt/store www-data deleted/a imported/a moving/a copying/a .kuboard-ha-1/a
	[ "$1" = beside ] || plant /mnt/store daemon latest lock
	backup /mnt/store 20200913T122640Z-node-1 'installation 0badc0de'
	plant /mnt/store/audit-log daemon new/a
	plant /srv/shared www-data www/index.html log/access
	plant /srv/shared root backup/mysql.dump
	plant /var/lib daemon etcd.old/member questdb-backup/db
	plant /var/lib/kuboard-ha root README
	plant /opt/kuboard-ha www-data tools/current
	plant /usr/local/bin daemon etcd-helper
	plant /usr/local/libexec root kuboard-own-watch
	plant /usr/libexec/keepalived root kuboard-check
	;;
after)
	plant /var/lib/etcd root restored.db aside-0123abcd/a member.old/a
	plant /var/lib/etcd etcd backup/snapshot.db
	plant /var/lib/questdb root snapshot/mysql.dump
	plant /var/lib/questdb/conf daemon my.conf
	plant /var/lib/kuboard www-data log/a
	plant "$state" root manifest.bak
	plant "$state/secrets" root notes
	plant "$state/history" daemon notes.json
	plant /opt/kuboard-ha/etcd daemon 3.5.6-own/etcd
	plant "$(readlink /opt/kuboard-ha/etcd/current)" root etcd.old
	plant "$(readlink /opt/kuboard-ha/etcd/current)" daemon tools/etcd
	plant /etc/kuboard-etcd-proxy root haproxy.cfg.bak
	plant /etc/haproxy root haproxy.cfg.bak
	plant /etc/keepalived daemon keepalived.conf.bak
	plant /etc/systemd/system/etcd.service.d root kuboard-ha-access.conf.bak
	for day in 1 2 3 4; do backup /mnt/store "2020090${day}T000000Z-node-1" ''; done
	;;
moved)
	plant /mnt/empty root backup/mysql.dump
	plant /mnt/empty www-data snapshot/a
	;;
esac
