# Finds the audit records that have expired. Arguments: address port user database password (the secret's id) table dir days, and
# mode: `count` prints them, and `delete` deletes them.
ask() { pgwire_login "$address" "$port" "$user" "$database" "$1" "$wait" <"$STATE/secrets/$password"; }
lacks() {
	echo "the table lacks $1"
	exit 1
}
wait=300
[ "$mode" = delete ] || wait=3

layout=$(ask "select concat(partitionBy, ' ', designatedTimestamp) from tables() where name = '$table'") || exit 1
# Kuboard creates the table when it starts.
[ -n "$layout" ] || exit 0
column=${layout#* }
case $column in '' | *[!A-Za-z0-9_]*) lacks 'a timestamp column' ;; esac
# QuestDB 6 drops whole partitions, and compares their start. So the limit must be the start of one.
case ${layout%% *} in
HOUR | DAY) start=%Y-%m-%d ;;
MONTH) start=%Y-%m-01 ;;
YEAR) start=%Y-01-01 ;;
*) lacks 'partitions by hour, day, month or year' ;;
esac

# If the clock jumps forward, the newest record keeps the others.
now=$(date +%s)
newest=$(ask "select cast(\"$column\" as long) / 1000000 from $table limit -1" 2>/dev/null) || newest=
[ "${newest:-$now}" -ge "$now" ] || now=$newest
before=$(date -u -d "@$((now - days * 86400))" "+$start")
expired="\"$column\" < '${before}T00:00:00.000000Z'"

if [ "$mode" = count ]; then
	echo "before $before $(ask "select count() from $table where $expired")"
elif said=$(ask "alter table $table drop partition where $expired" 2>&1); then
	echo "deleted the records before $before"
else
	case $said in *'no partitions matched'*) ;; *) printf '%s\n' "$said" && exit 1 ;; esac
fi
[ "$mode" = delete ] || exit 0

# A folder is named after the start of its partition, such as 2026-10 or 2026-10-20T08, with an optional version.
has_expired_files() {
	find "$dir/db/$table/" -maxdepth 1 -printf '%P\n' | awk -F . -v before="$before" '
		/^[0-9T-]+(\.[0-9]+)?$/ && substr($1, 1, 10) < substr(before, 1, length($1)) { found = 1 }
		END { exit !found }'
}

# QuestDB keeps the files of a partition while it has a reader, and a query that failed on a missing folder stays one until a
# restart. Only a disk with less than 1 GiB left is worth that pause of the audit log.
free=$(($(stat -f -c '%a * %S' "$dir")))
for second in $(seq 60); do
	ask "vacuum partitions $table" >/dev/null 2>&1 || :
	if [ "$free" -ge $((1 << 30)) ] || ! has_expired_files; then break; fi
	[ "$second" != 5 ] || systemctl --no-block try-restart questdb
	sleep 1
done
