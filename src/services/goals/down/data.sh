# Deletes the data of one service, and its user. Arguments: service, directory, user (may be empty).
case $directory in /?*) ;; *) fail "the data directory of $service is not an absolute path: $directory" ;; esac
directories=$(data_directories "$service" "$directory")
for directory in $directories; do
	delete_own "$service" "$directory"
	give_back "$directory" "${user:-root}"
done

# The next new user would get the id, and the files that stay.
# shellcheck disable=SC2086  # paths without spaces
if [ -n "$user" ] && [ -z "$(find $directories -xdev -user "$user" -print -quit 2>/dev/null)" ]; then
	for directory in $directories; do delete_user "$user" "$directory"; done
fi
sync
