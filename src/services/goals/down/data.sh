# Deletes the data of one service, and its user. Arguments: service, directory, user (may be empty).
case $directory in /?*) ;; *) fail "the data directory of $service is not an absolute path: $directory" ;; esac
delete_own "$service" "$directory"
# A mount point stays, and so does a directory with foreign files.
if [ -d "$directory" ] && ! rmdir "$directory" 2>/dev/null && [ -n "$user" ]; then
	[ "$(stat -c %U "$directory")" != "$user" ] || chown root:root "$directory"
fi
[ -z "$user" ] || delete_user "$user" "$directory"
sync
