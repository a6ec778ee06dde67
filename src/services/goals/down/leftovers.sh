# Prints what `down` must leave on a host. Arguments: etcd_dir, kuboard_dir.
[ ! -e "$STATE/lease" ] || echo lock
foreign() {
	[ -n "$2" ] || return 0
	for path in "$2"/* "$2"/.[!.]*; do
		if [ -e "$path" ] && [ "${path##*/}" != lost+found ] && ! is_own "$1" "${path##*/}"; then printf 'foreign %s\n' "$path"; fi
	done | head -n 20
}
[ -z "$(recorded 'etcd cluster-id')$(recorded 'etcd bootstrap')" ] || foreign etcd "$etcd_dir"
[ ! -e "$STATE/secrets/agent-key" ] || foreign kuboard "$kuboard_dir"
foreign questdb "$(recorded 'questdb claimed')"
foreign backups "$STATE/backups"
if [ -n "$(recorded 'file /etc/systemd/system/docker.service')" ] && is_active docker.service; then
	timeout 4 docker ps -a --format '{{.Names}} {{.Label "kuboard-ha.config"}}' | awk 'NF == 1 { print "container", $1 }'
fi
