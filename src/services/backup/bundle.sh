# set_name NAME: sets $name to the name of a backup.
set_name() {
	case $1 in
	*[!a-z0-9TZ.-]*) ;;
	[0-9]*Z-?*) name=$1 && return ;;
	esac
	fail "'$1' is not the name of a backup"
}

# Sets $generation to the sequence number of the last operation that replaced the data.
read_generation() {
	generation=0
	[ -e "$state/manifest" ] || return 0
	generation=$(awk -v highest=0 '
		$1 == "operation" && $2 ~ /^(restore|migration|acceptance):/ && $5 == "done" && $4 + 0 > highest + 0 { highest = $4 }
		END { print highest }' "$state/manifest")
}

# begin REASON NAME: begins a backup of etcd. One with a name is part of an operation, which reports a failure itself.
begin() {
	reason=$1 name=
	case $reason in
	scheduled | manual | before-change | before-restore | migration) ;;
	*) fail "'$reason' is not a reason for a backup" ;;
	esac
	find_places
	if [ -n "$2" ]; then set_name "$2"; else failed=$notes/failed; fi
	open_store
	read_manifest
	# Before the data is read, so that replaced data never gets the generation of the restore that replaced it.
	read_generation
}

# exit_if_saved FILE REVISION: ends the script if the backup $name has this file and this revision.
exit_if_saved() {
	if [ -n "$name" ] && [ -n "$2" ] && [ -f "$backups/$name/$1" ] && [ "$(info revision "$name")" = "$2" ]; then
		echo "$name has revision $2 already"
		exit
	fi
}

# find_room KIB: a backup with a name deletes nothing, and may use all free space.
find_room() {
	if [ -n "$name" ]; then need_room "$1" "$backups"; else make_room "$1"; fi
}

# finish FILE LINES...: publishes the data in $new/FILE, with more lines for its description.
finish() {
	size=$(stat -c %s "$new/$1")
	shift
	bundle
	publish "revision $revision" "size $size" "users $users" "clusters $clusters" "lineage $lineage" "generation $generation" "$@" \
		${precedes:+"precedes $precedes"}
	echo "saved revision $revision with $users users and $clusters clusters"
}

# bundle: adds what a restore needs besides the data. This host has copies of the secrets of all other hosts.
bundle() {
	for file in manifest inventory.yaml certificate.pem; do
		if [ -f "$state/$file" ]; then cp "$state/$file" "$new/"; fi
	done
	mkdir "$new/secrets"
	for secret in "$state"/secrets/*; do
		id=${secret##*/}
		if [ ! -f "$secret" ] || ! is_own_name secrets "$id"; then continue; fi
		# The passwords for other places must disappear from this host with `backup.copy_to`.
		if [ "$id" != rclone-config ]; then cp "$secret" "$new/secrets/${id#copy.}"; fi
	done
}
