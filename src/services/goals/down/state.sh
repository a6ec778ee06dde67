# Deletes the directory of the cluster. The manifest and the lock go last, so that the next run continues after an interruption.
# Argument: users, each as NAME=HOME.
for backups in "$STATE/backups/audit-log" "$STATE/backups"; do
	own=$(entries own backups "$backups")
	old_notes "$backups" | while IFS= read -r note; do rm -f "$note"; done
	delete_own backups "$backups"
	if [ -n "$own" ] || has_private_backups; then rmdir "$backups" 2>/dev/null || true; fi
done
[ ! -L "$STATE/backups" ] || rm -f "$STATE/backups"

created taken | while read -r directory _; do
	give_back "$directory" root
	# A first `up` may have ended before the service had data.
	if [ -d "$directory" ] && [ -z "$(ls -A "$directory")" ]; then give_back "$directory" etcd && give_back "$directory" questdb; fi
done
remove_created_directories
for user in $users; do
	[ -e "${user#*=}" ] || delete_user "${user%%=*}" "${user#*=}"
done

entries own state "$STATE" | while IFS= read -r path; do
	case ${path##*/} in
	backups | manifest | lease) ;;
	secrets | history | stage)
		delete_own "${path##*/}" "$path"
		rmdir "$path" 2>/dev/null || true
		;;
	*) delete_tree "$path" ;;
	esac
done
# Tells the resident shell to write nothing more there.
: >"$WORK/deleted"
rm -f "$STATE/manifest" "$STATE/lease"
rmdir "$STATE" "${STATE%/*}" 2>/dev/null || true
sync
