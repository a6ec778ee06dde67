# Deletes the directory of the cluster. The manifest and the lock go last, so that the next run continues after an interruption.
# Argument: users, each as NAME=HOME.
delete_own backups "$STATE/backups"
if [ -L "$STATE/backups" ]; then rm -f "$STATE/backups"; else rmdir "$STATE/backups" 2>/dev/null || true; fi
remove_created_directories
for user in $users; do
	[ -e "${user#*=}" ] || delete_user "${user%%=*}" "${user#*=}"
done
find "$STATE/" -mindepth 1 -maxdepth 1 ! -name backups ! -name manifest ! -name lease ! -name lost+found \
	-exec rm -rf --one-file-system {} +
# Tells the resident shell to write nothing more there.
: >"$WORK/deleted"
rm -f "$STATE/manifest" "$STATE/lease"
rmdir "$STATE" "${STATE%/*}" 2>/dev/null || true
sync
