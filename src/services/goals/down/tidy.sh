# Removes what the manifest does not list, after its files and programs were deleted. Arguments: boolean (of SELinux, to turn off; may be
# empty), boolean_entry.
for link in /usr/local/bin/* /opt/kuboard-ha/*/current; do
	if [ -L "$link" ] && [ ! -e "$link" ]; then
		case $(readlink "$link") in /opt/kuboard-ha/*) rm -f "$link" ;; esac
	fi
done
rm -rf "$STATE/stage" "/run/kuboard-ha.stamps/$CLUSTER"
for timer in /var/lib/systemd/timers/stamp-kuboard-ha-*.timer; do
	[ -e "/etc/systemd/system/${timer##*/stamp-}" ] || rm -f "$timer"
done
restore_originals
# An interrupted installation is in no manifest.
created directory | while IFS= read -r directory; do
	case $directory in /opt/kuboard-ha/?*/?*.new) rm -rf --one-file-system "$directory" ;; esac
done
# Earlier releases did not note the directories that they created.
for unit in etcd questdb docker haproxy keepalived kuboard-ha-backup kuboard-ha-audit-log kuboard-ha-ports; do
	rmdir "/etc/systemd/system/$unit.service.d" 2>/dev/null || true
done
rmdir /etc/systemd/system/docker.service.wants /etc/kuboard-etcd-proxy /opt/kuboard-ha/* /opt/kuboard-ha /run/kuboard-ha.stamps \
	2>/dev/null || true
remove_created_directories
if [ -n "$boolean" ] && command -v setsebool >/dev/null 2>&1; then setsebool -P "$boolean" 0; fi
forget "$boolean_entry"
systemctl daemon-reload
systemctl reset-failed etcd.service questdb.service 'kuboard-*' 2>/dev/null || true
