# give_back DIRECTORY USER : removes it if we created it and it is empty. Otherwise it gets its former owner and mode, if they are known.
give_back() {
	[ -d "$1" ] || return 0
	if created directory | grep -qxF "$1" && rmdir "$1" 2>/dev/null; then return 0; fi
	[ "$(stat -c %U "$1")" = "$2" ] || return 0

	before=$(created taken | awk -v path="$1" '$1 == path { print $2, $3; exit }')
	[ -z "$before" ] || { chown "${before% *}" "$1" && chmod "00${before#* }" "$1"; }
	# A user without files is deleted next.
	if [ "$2" != root ] && [ "$(find "$1" -xdev -user "$2" | head -n 2)" = "$1" ]; then chown root:root "$1"; fi
}

# delete_user NAME HOME : deletes a system user, if its entry is the one that kuboard-ha creates and it runs nothing.
delete_user() {
	case $(getent passwd "$1") in "$1":*:*:*::"$2":/usr/sbin/nologin) ;; *) return 0 ;; esac
	userdel "$1" || return 0
	# Only some systems delete the group with the user.
	groupdel "$1" 2>/dev/null || true
}

