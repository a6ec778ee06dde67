# Adds a line to the description of a backup, so that nothing chooses or counts it any more. Arguments: name.
backup=$STATE/backups/$name
is_own_backup "$backup" || fail "$backup is no backup of this installation"
grep -q '^damaged ' "$backup/info" || echo "damaged $(date +%s)" >>"$backup/info"
