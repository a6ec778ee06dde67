# Finds the audit records that have expired. Arguments: address port user database password (the secret's id) table data_dir days, and
# mode: `count` prints them, `confirmed` deletes them, but none from the day `bound` on, and `daily` is for the timer.
ask() { pgwire_login "$address" "$port" "$user" "$database" "$1" "$wait" <"$STATE/secrets/$password"; }
lacks() {
	echo "the table lacks $1"
	exit 1
}
wait=300
[ "$mode" != count ] || wait=3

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

limit() { date -u -d "@$((-days * 86400 + $1))" "+$start"; }
earlier() { printf '%s\n' "$@" | sort | head -n 1; }
older_than() { echo "\"$column\" < '${1}T00:00:00.000000Z'"; }
count() { ask "select count() from $table where $(older_than "$1")"; }

# The last deletion: its time, the boot and uptime at that moment, and its limit.
notes=$STATE/backup-state/retention
noted='' noted_boot='' noted_uptime='' deleted=''
[ ! -s "$notes" ] || read -r noted noted_boot noted_uptime deleted <"$notes"
read -r boot </proc/sys/kernel/random/boot_id
uptime=$(cut -d . -f 1 /proc/uptime)
now=$(date +%s)

# Records that were deleted before have come back with a restore.
returned=0
[ -z "$deleted" ] || returned=$(count "$(earlier "$deleted" "$(limit "$now")")") || returned=0
if [ "$mode" = count ]; then
	[ "$returned" = 0 ] || echo returned
	echo "before $(limit "$now") $(count "$(limit "$now")")"
	exit 0
fi
if [ "$mode" = daily ] && [ "$returned" != 0 ]; then
	echo "nothing is deleted: $returned records are older than the last deletion. Run kuboard-ha up"
	exit 0
fi

# A clock may jump, but the uptime does not. So the time since the last deletion is at most what the host has run.
counted=$now
if [ "$mode" = daily ] && [ -n "$deleted" ]; then
	[ "$noted_boot" = "$boot" ] || noted_uptime=0
	counted=$((noted + uptime - noted_uptime))
	[ "$now" -le "$counted" ] || now=$counted
fi
# QuestDB cannot drop the partition of the newest record.
newest=$(ask "select cast(\"$column\" as long) / 1000000 from $table limit -1" 2>/dev/null) || newest=
# shellcheck disable=SC2086  # bound may be empty
before=$(earlier "$(limit "$now")" "$(limit "${newest:-$now}")" ${bound:-})

number=$(count "$before" 2>/dev/null) || number=all
if said=$(ask "alter table $table drop partition where $(older_than "$before")" 2>&1); then
	echo "deleted $number records before $before"
else
	case $said in *'no partitions matched'*) ;; *) printf '%s\n' "$said" && exit 1 ;; esac
fi

# A folder is named after the start of its partition, such as 2026-10 or 2026-10-20T08, with an optional version.
has_expired_files() {
	find "$data_dir/db/$table/" -maxdepth 1 -printf '%P\n' | awk -F . -v before="$before" '
		/^[0-9T-]+(\.[0-9]+)?$/ && substr($1, 1, 10) < substr(before, 1, length($1)) { found = 1 }
		END { exit !found }'
}

# QuestDB keeps the files of a partition while it has a reader, and a query that failed on a missing folder stays one until a
# restart. Only a disk with less than 1 GiB left is worth that pause of the audit log.
free=$(($(stat -f -c '%a * %S' "$data_dir")))
for second in $(seq 60); do
	ask "vacuum partitions $table" >/dev/null 2>&1 || :
	if [ "$free" -ge $((1 << 30)) ] || ! has_expired_files; then break; fi
	[ "$second" != 5 ] || systemctl --no-block try-restart questdb
	sleep 1
done

(umask 077 && mkdir -p "${notes%/*}" && echo "$counted $boot $uptime $before" >"$notes.new" && mv "$notes.new" "$notes") ||
	echo "cannot write $notes"
