# Begins or ends the time in which the old QuestDB of a move is stopped. Arguments: step (`begin` or `end`), unit, data_dir.
if [ "$step" = begin ]; then
	[ -d "$data_dir/db" ] || fail "the audit log in $data_dir/db is missing. Mount its disk, or see: kuboard-ha explain questdb.data-missing"
	if systemctl is-active --quiet "$unit"; then echo "systemctl start --no-block $unit" >"$WORK/at-release.questdb"; fi
else
	! systemctl is-active --quiet "$unit" || fail "QuestDB was started during the move, so the copy may lack records: run kuboard-ha up again"
	rm -f "$WORK/at-release.questdb"
fi
