# info KEY NAME: a value from the description of a backup.
info() { sed -n "s/^$1 //p" "$backups/$2/info"; }

# Sets $new, takes the lock, and cleans up after a run that was killed.
open_store() {
	new=$work/new
	lock "$notes/lock" $((600 * ${pace:-1}))
	mkdir -p "$work"
	# Formats 2 and 3 had no work directory.
	for backup in "$work"/replaced/* "$backups"/replaced/*; do
		if is_own_backup "$backup" && [ ! -e "$backups/${backup##*/}" ]; then mv "$backup" "$backups/"; fi
	done
	rm -rf "$new" "$work/replaced" "$work/deleted"
}

# delete NAME: renames the backup first, so that an interruption leaves no partial backup.
delete() {
	is_own_backup "$backups/$1" || return 0
	if [ -n "$(entries foreign backup "$backups/$1")$(others_in "$backups/$1")" ]; then
		delete_backup "$backups/$1"
		return
	fi

	mv -T "$backups/$1" "$work/deleted"
	rm -r "$work/deleted"
}

# least_room KIB: the free space that a backup of this size needs. etcd may share the disk, and must have room for two files of its log.
least_room() { echo $(($1 + 131072)); }

# make_room KIB: deletes backups if a new one would not fit otherwise, and only if that frees enough space. The expired ones go first.
make_room() {
	measure "$backups"
	least=$(least_room "$1")
	[ "$free" -lt "$least" ] || return 0

	read_catalog
	verdicts=$(deletable "$catalog" "$latest" | sort -s -k 1,1)
	candidates=$(cd "$backups" && echo "$verdicts" | cut -d ' ' -f 2 | xargs -r du -sk)
	if ! chosen=$(echo "$candidates" | awk -v missing=$((least - free)) 'missing > 0 { print $2; missing -= $1 } END { exit (missing > 0) }'); then
		need_room "$least" "$backups"
		return
	fi

	for backup in $chosen; do
		delete "$backup"
		if echo "$verdicts" | grep -qxF "spare $backup"; then report_deletion "$backup"; fi
	done
}

# report_deletion NAME: tells `status` about a backup that had not expired. It reads 100 lines.
report_deletion() {
	echo "$1 $(date +%s)" >>"$notes/deleted-early"
	tail -n 100 "$notes/deleted-early" >"$work/deleted-early"
	mv "$work/deleted-early" "$notes/"
}

# publish LINES...: turns $new into a backup with these lines in its description. It replaces the backup $name, if that is set. Otherwise
# the backup gets a new name, and expired ones are deleted.
publish() {
	taken=$(date +%s)
	printf '%s\n' "taken $taken" "$@" ${installation:+"installation $installation"} "reason $reason" >"$new/info"
	find "$new" -exec sync {} +
	if [ -n "$name" ]; then publish_as_named; else publish_as_latest; fi
	# `status` also reads the result of the unit.
	systemctl reset-failed "$unit" 2>/dev/null || :
	rm -f "$notes/failed"
}

publish_as_named() {
	[ ! -e "$backups/$name" ] || is_own_backup "$backups/$name" || fail "$backups/$name exists, and is no backup of this installation"
	[ -n "$installation" ] || echo "backup $name" >>"$state/created"
	mkdir "$work/replaced"
	if [ -e "$backups/$name" ]; then mv "$backups/$name" "$work/replaced/"; fi
	mv -T "$new" "$backups/$name"
	sync "$backups"
	rm -r "$work/replaced"
}

publish_as_latest() {
	while :; do
		latest=$(date -u -d "@$taken" +%Y%m%dT%H%M%SZ)-$host
		[ -e "$backups/$latest" ] || break
		taken=$((taken + 1))
	done
	mv -T "$new" "$backups/$latest"
	echo "$latest" >"$notes/latest"
	sync "$backups"
	read_catalog
	for backup in $(expired "$catalog" "$latest"); do delete "$backup"; done
	if ! "$is_copied"; then rm -f "$notes"/copy-*; fi
	# After a manual backup, only one host lists the storage again. The others must not report copies that the user has deleted.
	if [ "$reason" = manual ]; then rm -f "$notes/copy-dates" "$notes/copy-foreign"; fi
}
