# delete_own SERVICE DIRECTORY : deletes the entries that kuboard-ha or the service created. Links among them are not followed.
delete_own() {
	for own_path in "$2"/*; do
		if is_own "$1" "${own_path##*/}"; then rm -rf --one-file-system "$own_path"; fi
	done
}

# delete_user NAME HOME : deletes a system user, if its entry is the one that kuboard-ha creates and it runs nothing.
delete_user() {
	case $(getent passwd "$1") in "$1":*:*:*::"$2":/usr/sbin/nologin) ;; *) return 0 ;; esac
	userdel "$1" || return 0
	# Only some systems delete the group with the user.
	groupdel "$1" 2>/dev/null || true
}

