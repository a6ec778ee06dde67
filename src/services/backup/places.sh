# Others may share the directory $backups, so only backups and one work directory are in it. Locks and reports are in $notes.
STATE=$state

# find_places: sets $work and $notes.
find_places() {
	work=$(work_directory "$backups") || fail "cannot write to $state"
	notes=$state/backup-state/${backups##*/}
	[ ! -d "$notes" ] || return 0

	mkdir -p "$notes"
	old_notes "$backups" | while IFS= read -r note; do mv "$note" "$notes/"; done
}
