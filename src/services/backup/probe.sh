# Prints the time, and each line of the files that describe the backups of the cluster as `FILE:KEY VALUE`. One process reads them all.
printf 'now %s\n' "$now"
set -- /dev/null
for backup_kind in backups audit-log; do
	backup_notes=$STATE/backup-state/$backup_kind/
	# The scripts of formats 2 and 3 write these files beside the backups.
	[ -d "$backup_notes" ] || backup_notes=${backup_kind#backups}/
	[ "$backup_notes" != / ] || backup_notes=
	for backup_note in failed copy-failed copy-newest copy-dates copy-foreign copy-audit-log deleted-early; do set -- "$@" "$backup_notes$backup_note"; done
done
# The report of format 2 stays beside the backups, because nothing proves that it is ours to move.
[ -e "$STATE/backup-state/backups/copy-newest" ] || set -- "$@" copy-newest
if cd "$STATE/backups" 2>/dev/null; then
	grep -s -m 100 -- '' "$@" *Z-*/info audit-log/*Z-*/info
	for backup_data in *Z-*/etcd.db *Z-*/objects; do
		if [ -f "$backup_data" ]; then printf '%s/info:file %s\n' "${backup_data%/*}" "${backup_data#*/}"; fi
	done
	cd /
fi
