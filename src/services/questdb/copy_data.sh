# Stops the QuestDB of the user and copies its data. The old data stays. Arguments: from, to, owner.
[ ! -d "$to/db" ] || exit 0 # an earlier run has copied it
needed=$(du -sk "$from/db")
needed=$((${needed%%[!0-9]*} + 65536))
free=$(df -k --output=avail "$to" | tail -n 1)
[ "$free" -gt "$needed" ] || fail "the copy of $from/db needs $((needed / 1024)) MiB, but $to has only $((free / 1024)) MiB free"
found=$(manual_process)
if [ -n "$found" ]; then
	# SIGTERM lets QuestDB write everything. questdb.sh would kill it after a moment.
	kill "${found%% *}"
	tries=0
	while [ -d "/proc/${found%% *}" ]; do
		tries=$((tries + 1))
		[ "$tries" -lt $((120 * pace)) ] || fail "QuestDB (process ${found%% *}) does not stop"
		sleep 0.5
	done
fi
# The directory belongs to the service, which has never run, so nobody could put links there.
created directory | grep -qxF "$to/db.copy" || clear_work questdb "$to" db.copy
note_created directory "$to/db.copy"
note_created left "$from"
rm -rf "$to/db.copy"
cp -a "$from/db" "$to/db.copy"
chown -hR "$owner" "$to/db.copy"
sync
mv "$to/db.copy" "$to/db"
