# Prints the time, and each line of the files that describe the backups of the cluster as `FILE:KEY VALUE`. One process reads them all.
printf 'now %s\n' "$now"
if cd "$STATE/backups" 2>/dev/null; then
	grep -s -- '' /dev/null *Z-*/info audit-log/*Z-*/info failed copy-failed audit-log/failed copy-newest copy-dates copy-foreign \
		audit-log/copy-dates audit-log/copy-foreign
	for backup_data in *Z-*/etcd.db *Z-*/objects; do
		if [ -f "$backup_data" ]; then printf '%s/info:file %s\n' "${backup_data%/*}" "${backup_data#*/}"; fi
	done
	cd /
fi
