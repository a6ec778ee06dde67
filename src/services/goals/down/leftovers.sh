# Prints what `down` would delete on a host, and what it must leave. Arguments: etcd_dir, kuboard_dir.
[ ! -e "$STATE/lease" ] || echo lock
[ -e "$STATE/manifest" ] || exit 0

stays() { grep -vxF "$except" | sort | awk 'NR <= 20 { print "foreign", $0 } NR == 21 { sub(/[^\/]*$/, "..."); print "foreign", $0 }'; }

# list KIND DIRECTORY
list() {
	entries foreign "$@" | stays
	entries own "$@" | while IFS= read -r path; do
		printf 'own %s %s\n' "$1" "$path"
		case $1/${path##*/} in backups/[0-9]*) entries foreign backup "$path" ;; backups/*) ;; *) others_in "$path" ;; esac | stays
	done
}

# list_data SERVICE DIRECTORY
list_data() {
	except=$(data_directories "$@")
	for directory in $except; do list "$1" "$directory"; done
	former_directories "$@" | stays
}

[ -z "$(recorded 'etcd cluster-id')$(recorded 'etcd bootstrap')" ] || list_data etcd "$etcd_dir"
[ ! -e "$STATE/secrets/agent-key" ] || list_data kuboard "$kuboard_dir"
directory=$(recorded 'questdb claimed')
[ -z "$directory" ] || list_data questdb "$directory"

backups=$(readlink -f "$STATE/backups")
for directory in "$backups" "$backups/audit-log"; do
	except=$(old_notes "$directory" && echo "$backups/audit-log")
	list backups "$directory"
done
entries foreign state "$STATE" | stays
for kind in secrets history stage; do entries foreign "$kind" "$STATE/$kind" | stays; done

sed -n 's/^install \([^ ]*\) .*/\1/p' "$STATE/manifest" | while read -r directory; do
	except=$(unpacked "$directory")
	find "$directory/" | stays
done

# What an adoption has left. Format 3 has no record of the old audit log.
for path in /etc/*.before-kuboard-ha* /etc/*/*.before-kuboard-ha* /etc/systemd/system/*.before-kuboard-ha* \
	/usr/local/bin/*.before-kuboard-ha* /root/.questdb $(created left); do
	if [ -s "$path" ] && [ -z "$(recorded "file $path")" ]; then printf 'foreign %s\n' "$path"; fi
done
sed 's/^/applied /' "$STATE/inventory.yaml"
echo

if [ -n "$(recorded 'file /etc/systemd/system/docker.service')" ] && is_active docker.service; then
	timeout 4 docker ps -a --format '{{.Names}} {{.Label "kuboard-ha.config"}}' | awk 'NF == 1 { print "container", $1 }'
fi
