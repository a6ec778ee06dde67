#!/bin/sh
# Written by kuboard-ha: change the inventory, not this file.
#
# Saves the audit log in QuestDB and proves the copy: a temporary QuestDB starts with it and must have all rows. Only proven copies are
# kept. kuboard-ha-audit-log.timer runs this. The arguments `take REASON` give another reason than the schedule.
set -eu
umask 077
export LC_ALL=C

state=/var/lib/kuboard-ha/kuboard
data='/var/lib/questdb'
address=10.99.16.16
# QuestDB can write only to its own directory.
copy=$data/backup
backups=$state/backups/audit-log
new=$backups/new
host=questdb
keep=35
is_copied=false
unit=kuboard-ha-audit-log.service

# fail REASON: ends the script. `status` recognises a temporary failure by the first words of the reason.
fail() {
	failure=$1
	exit 1
}

# on_exit STATUS: cleans up. After any failure, it records the reason and the time of the first failure in the file $failed, if that is set.
on_exit() {
	set +e
	if "$is_locked"; then clean_up; fi
	[ "$1" != 0 ] || exit 0
	failure=${failure:-a command failed with exit code $1; see journalctl -u $unit}
	if [ -n "$failed" ]; then
		since=$(sed -n 's/^since //p' "$failed" 2>/dev/null)
		printf '%s\n' "since ${since:-$(date +%s)}" "reason $failure" >"$failed"
	fi
	printf '%s\n' "$failure" >&2
	exit 1
}

# lock FILE SECONDS: waits for other runs. Only the run with the lock may touch the work files.
lock() {
	mkdir -p "${1%/*}"
	exec 9>"$1"
	flock -w "$2" 9 || fail "another run has held $1 for $2 s"
	is_locked=true
}

failure='' failed='' is_locked=false
trap 'on_exit $?' EXIT
trap 'fail "the backup was interrupted"' HUP INT TERM

# measure FOLDER: sets $free and $reserve, which is 20 % of the disk, in KiB.
measure() {
	sizes=$(df -k --output=used,avail "$1")
	# shellcheck disable=SC2086  # two titles and two numbers
	set -- $sizes
	# shellcheck disable=SC2034  # an off-site copy may use the reserve
	free=$4 reserve=$((($3 + $4) / 5))
}

# need_room KIB FOLDER: fails unless this much is free.
need_room() {
	measure "$2"
	[ "$free" -ge "$1" ] || fail "not enough space in $2: $((($1 - free + 1023) / 1024)) MiB are missing"
}

# A catalog lists the backups or the off-site copies of this installation, one per line:
#   TAKEN GENERATION LINEAGE REVISION FORMAT data|empty REASON BACKUP FILE

# Sets $installation, and $in_use: the names of the backups that operations need.
read_manifest() {
	installation='' in_use=''
	[ -e "$state/manifest" ] || return 0
	entries=$(awk '
		$1 == "backup" && $2 == "installation" { installation = $3 }
		$1 == "backup" && $2 == "source" { names = names " " $3 }
		$1 == "backup" && $2 == "restore" { names = names " " $4 }
		$1 == "operation" {
			for (i = 3; i <= NF; i++) if ($i ~ /^(backup|undo)=/) names = names " " substr($i, index($i, "=") + 1)
		}
		END { print installation ":" names }' "$state/manifest")
	installation=${entries%%:*} in_use=${entries#*:}
}

# Sets $catalog to the complete backups in $backups, without those of other installations, and $latest to the one that was taken last.
# Backups without an identity come before generation 0.
read_catalog() {
	read_manifest
	latest=
	if [ -f "$backups/latest" ]; then read -r latest <"$backups/latest" || :; fi
	catalog=$(cd "$backups" && printf '%s\n' [0-9]*Z-*/* | awk -F / -v installation="$installation" '
		BEGIN { format["etcd.db"] = "snapshot"; format["objects"] = "objects"; format["questdb.tar.gz"] = "audit-log" }
		function value(key, otherwise) { return info[key] == "" ? otherwise : info[key] }
		$1 ~ /^[0-9T]*Z-[a-z0-9.-]*$/ && ($2 in format) {
			split("", info)
			path = $1 "/info"
			while ((getline line <path) > 0) if (split(line, words, " ") == 2) info[words[1]] = words[2]
			close(path)
			# An id such as 12e45678 must not be compared as a number.
			if (info["taken"] !~ /^[0-9]+$/ || "id" value("installation", installation) != "id" installation) next
			content = (info["users"] + info["keys"] + info["rows"] > 0) ? "data" : "empty"
			print info["taken"], value("generation", -1), value("lineage", 0), value("revision", 0), format[$2], content,
				value("reason", "unknown"), $1, $1
		}'
	)
}

# Clocks may differ by this many seconds. A later date is in the future.
skew=900

# deletable CATALOG KEPT: prints `expired FILE` or `spare FILE` for each entry that may be deleted, the oldest first.
#
# It never prints KEPT, a backup in use, one from the future, the newest three, the last one before a restore, or the last one with data
# of each lineage. A clock can be wrong, and the revision starts again in a new etcd. So "newest" and "last" apply in both orders.
#
# Spare are all backups of the last day, then one per day for a week, then one per week until $keep days. Ages count from the third newest
# backup, so two runs with a clock that is ahead expire nothing early.
deletable() {
	printf '%s\n' "$1" | sort -k 1,1nr -k 8,8r | awk -v now="$(date +%s)" -v skew="$skew" -v days="$keep" -v names=" $in_use $2 " '
		function has_later_data(a, b) {
			return !b || generation[a] > generation[b] || (generation[a] == generation[b] && revision[a] > revision[b])
		}
		function join(group) {
			if (has_later_data(n, last[group])) last[group] = n
			if (!future[n] && !members[group]++) kept[n] = 1
		}
		NF == 9 {
			n++
			taken[n] = $1; generation[n] = $2 + 0; revision[n] = $4 + 0; file[n] = $9
			future[n] = ($1 > now + skew)
			if (future[n] || index(names, " " $8 " ")) kept[n] = 1
			if (!future[n] && ++dated <= 3) { kept[n] = 1; reference = $1 }
			# The number of a lineage can recur in a later generation.
			if ($6 == "data") join($2 " " $3 " " $5)
			if ($7 == "before-restore") join($7)
		}
		END {
			for (group in last) kept[last[group]] = 1
			for (rank = 1; rank <= 3; rank++) {
				best = 0
				for (i = 1; i <= n; i++) if (!ranked[i] && has_later_data(i, best)) best = i
				ranked[best] = kept[best] = 1
			}
			for (i = 1; i <= n; i++) {
				age = int((reference - taken[i]) / 86400)
				slot = age < 1 ? i : age < 7 ? "day" int(taken[i] / 86400) : "week" int(taken[i] / 604800)
				verdict[i] = (slots[slot]++ || age >= days) ? "expired" : "spare"
			}
			for (i = n; i >= 1; i--) if (!kept[i]) print verdict[i], file[i]
		}'
}

# expired CATALOG KEPT: the files to delete in this run. The limit leaves time to notice a clock that stays wrong.
expired() { deletable "$1" "$2" | awk '$1 == "expired" && ++count <= 3 { print $2 }'; }

# info KEY NAME: a value from the description of a backup.
info() { sed -n "s/^$1 //p" "$backups/$2/info"; }

# Takes the lock, and cleans up after a run that was killed.
open_store() {
	lock "$backups/lock" 600
	for backup in "$backups"/replaced/*; do
		if [ -d "$backup" ] && [ ! -e "$backups/${backup##*/}" ]; then mv "$backup" "$backups/"; fi
	done
	rm -rf "$new" "$backups/replaced" "$backups/deleted"
}

# delete NAME: renames the backup first, so that an interruption leaves no partial backup.
delete() {
	mv -T "$backups/$1" "$backups/deleted"
	rm -r "$backups/deleted"
}

# least_room KIB: the free space that a backup of this size needs. It may use the reserve if it takes at most a quarter of the free space.
least_room() { echo $((3 * $1 < reserve ? 4 * $1 : $1 + reserve)); }

# make_room KIB: deletes the oldest backups for a new one, but only if that frees enough space.
make_room() {
	measure "$backups"
	[ "$free" -lt $(($1 + reserve)) ] || return 0
	read_catalog
	least=$(least_room "$1")
	candidates=$(cd "$backups" && deletable "$catalog" "$latest" | cut -d ' ' -f 2 | xargs -r du -sk)
	for wanted in $(($1 + reserve)) "$least"; do
		if chosen=$(echo "$candidates" | awk -v missing=$((wanted - free)) 'missing > 0 { print $2; missing -= $1 } END { exit (missing > 0) }'); then
			for backup in $chosen; do delete "$backup"; done
			return
		fi
	done
	need_room "$least" "$backups"
}

# publish LINES...: turns $new into a backup with these lines in its description. It replaces the backup $name, if that is set. Otherwise
# the backup gets a new name, and expired ones are deleted.
publish() {
	taken=$(date +%s)
	printf '%s\n' "taken $taken" "$@" ${installation:+"installation $installation"} "reason $reason" >"$new/info"
	find "$new" -exec sync {} +
	if [ -n "$name" ]; then publish_as_named; else publish_as_latest; fi
	# `status` also reads the result of the unit.
	systemctl reset-failed "$unit" 2>/dev/null || :
	rm -f "$backups/failed"
}

publish_as_named() {
	mkdir "$backups/replaced"
	if [ -e "$backups/$name" ]; then mv "$backups/$name" "$backups/replaced/"; fi
	mv -T "$new" "$backups/$name"
	sync "$backups"
	rm -r "$backups/replaced"
}

publish_as_latest() {
	while :; do
		latest=$(date -u -d "@$taken" +%Y%m%dT%H%M%SZ)-$host
		[ -e "$backups/$latest" ] || break
		taken=$((taken + 1))
	done
	mv -T "$new" "$backups/$latest"
	echo "$latest" >"$backups/latest"
	sync "$backups"
	read_catalog
	for backup in $(expired "$catalog" "$latest"); do delete "$backup"; done
	if ! "$is_copied"; then rm -f "$backups"/copy-*; fi
	# After a manual backup, only one host lists the storage again. The others must not report copies that the user has deleted.
	if [ "$reason" = manual ]; then rm -f "$backups/copy-dates" "$backups/copy-foreign"; fi
}

# pgwire_login HOST PORT USER DATABASE [QUERY SECONDS] : logs in to a server over the PostgreSQL protocol with the password from the
# first line of standard input, and runs `select 1`. Exits with 0 if a row comes back; otherwise the last line says what went wrong.
# With a QUERY, it runs that one in place of `select 1`, waits SECONDS for it, and prints the first column of each row.
# It uses bash and /dev/tcp, so a host needs neither psql nor Python. The password is never in an argument or in the environment.
# The only supported login method is the one of QuestDB: the password in clear text.
pgwire_login() {
    # shellcheck disable=SC2016  # a program for bash
    timeout -k 1 "${6:-5}" bash -c '
        set -u
        export LC_ALL=C
        host=$1 port=$2 user=$3 database=$4 query=${5:-} wait=${6:-2}
        say() { printf "%s\n" "$*" >&2; exit 1; }
        IFS= read -r password || [ -n "$password" ] || say "no password on standard input"
        { exec 3<>"/dev/tcp/$host/$port"; } 2>/dev/null || say "nothing accepts connections on $host:$port"

        # A number as four bytes, big-endian, as escapes for printf %b.
        int32() {
            printf -v out "\\\\x%02x\\\\x%02x\\\\x%02x\\\\x%02x" \
                $(($1 >> 24 & 255)) $(($1 >> 16 & 255)) $(($1 >> 8 & 255)) $(($1 & 255))
        }
        # Reads one byte into $byte, as a number. A NUL is read as the empty string.
        byte() {
            local c
            IFS= read -r -d "" -n 1 -t "$wait" -u 3 c || return 1
            printf -v byte %d "'\''$c"
            byte=$((byte & 255))
        }
        number() {
            local i
            value=0
            for i in 1 2 3 4; do byte || return 1; value=$((value << 8 | byte)); done
        }
        # Reads one message: its type into $type, the first number of an R into $code, the M field of an E
        # into $text, the first column of a D into $column.
        message() {
            local left c field=
            byte || return 1
            printf -v type "\\\\x%02x" "$byte"; printf -v type %b "$type"
            number || return 1
            left=$((value - 4)) code=0 text=
            [ "$left" -ge 0 ] && [ "$left" -le 65536 ] || say "$host:$port does not speak the PostgreSQL protocol"
            if [ "$type" = R ] && [ "$left" -ge 4 ]; then number || return 1; code=$value left=$((left - 4)); fi
            while [ "$left" -gt 0 ]; do
                IFS= read -r -d "" -n 1 -t 2 -u 3 c || return 1
                left=$((left - 1))
                field=$field$c
                [ -z "$c" ] || continue
                case $field in M*) text=${field#M} ;; esac
                field=
            done
            # The last byte of its length comes before it.
            column=${field#?}
        }

        # 8: length and version; 5 + 9 + 1: "user", "database" and the last NUL; one NUL after each value.
        int32 $((8 + 5 + ${#user} + 1 + 9 + ${#database} + 1 + 1)); length=$out
        printf "%b\0\3\0\0user\0%s\0database\0%s\0\0" "$length" "$user" "$database" >&3
        doubt="does not speak the PostgreSQL protocol"
        while message || say "$host:$port $doubt"; do
            case $type$code in
                R0) ;;
                R3) int32 $((4 + ${#password} + 1)); printf "p%b%s\0" "$out" "$password" >&3
                    doubt="ended the connection after the password: it is wrong there" ;;
                R*) say "$host:$port requires a login method that is not supported ($code)" ;;
                E*) say "$host:$port refused the login: $text" ;;
                Z*) break ;;
            esac
        done

        sent=${query:-select 1}
        int32 $((4 + ${#sent} + 1)); printf "Q%b%s\0" "$out" "$sent" >&3
        rows=0
        while message || say "$host:$port ended the connection during a query"; do
            case $type in
                D) rows=$((rows + 1)); [ -z "$query" ] || printf "%s\n" "$column" ;;
                E) say "$host:$port failed a query: $text" ;;
                Z) break ;;
            esac
        done
        int32 4; printf "X%b" "$out" >&3
        [ -n "$query" ] || [ "$rows" = 1 ] || say "$host:$port returned $rows rows for select 1"
    ' pgwire "$@"
}

clean_up() {
	stop_copy
	rm -rf "$new"
	as_questdb rm -rf "$copy"
}

# As QuestDB's user, so that a link in its directory leads to nothing that this user may not read or change.
as_questdb() { runuser -u questdb -- "$@"; }

# live QUERY, copied QUERY: ask the real and the temporary QuestDB.
live() { pgwire_login "$address" 8812 admin qdb "$1" 1800 <"$state/secrets/questdb-password"; }
copied() { echo "$once" | pgwire_login 127.65.76.1 8812 admin qdb "$1" 600; }

# rows live|copied: the number of rows in all tables of Kuboard.
rows() {
	"$1" 'select name from tables()' >"$new/tables" || return
	sum=0
	while read -r table; do
		case $table in sys.* | telemetry*) continue ;; esac
		count=$("$1" "select count() from \"$table\"") || return
		sum=$((sum + count))
	done <"$new/tables"
	echo "$sum"
}

# Starts a temporary QuestDB with the copy in $folder.
start_copy() {
	once=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ')
	as_questdb mkdir -p "$folder/tmp"
	(
		export QDB_PG_NET_BIND_TO=127.65.76.1:8812 QDB_PG_USER=admin QDB_PG_PASSWORD="$once" QDB_HTTP_ENABLED=false \
			QDB_HTTP_MIN_ENABLED=false QDB_LINE_TCP_ENABLED=false QDB_LINE_UDP_ENABLED=false QDB_TELEMETRY_ENABLED=false
		exec runuser -u questdb -- /usr/bin/java -DQuestDB-Runtime-66535 -Djava.io.tmpdir="$folder/tmp" -Xmx128m -XX:+UseSerialGC \
			--add-exports java.base/jdk.internal.math=io.questdb --limit-modules io.questdb,jdk.crypto.ec,java.management -p /opt/kuboard-ha/questdb/6.6.1/questdb.jar \
			-m io.questdb/io.questdb.ServerMain -d "$folder"
	) >"$new/log" 2>&1 9>&- &
	pid=$!
	tries=0
	until copied 'select 1' >/dev/null 2>&1; do
		tries=$((tries + 1))
		if [ "$tries" -gt 120 ] || ! kill -0 "$pid" 2>/dev/null; then fail "QuestDB does not start with the copy: $(tail -n 1 "$new/log")"; fi
		sleep 0.5
	done
}

stop_copy() {
	if [ -n "$pid" ]; then
		kill "$pid" 2>/dev/null || true
		wait "$pid" 2>/dev/null || true
	fi
	pid=
}

pid='' name='' reason=${2:-scheduled} failed=$backups/failed
open_store
mkdir "$new"
as_questdb rm -rf "$copy"
before=$(rows live) || fail "QuestDB does not answer"
size=$(as_questdb du -sk "$data/db" | cut -f 1)
[ -n "$size" ] || fail "cannot read the data in $data"
# The copy and the archive, which is smaller. They may be on the same disk.
needed=$((2 * size + 65536))
# Deleting backups frees no space on another disk.
if [ "$(stat -L -c %d "$data")" != "$(stat -L -c %d "$backups")" ]; then
	measure "$data"
	need_room "$(least_room "$needed")" "$data"
fi
make_room "$needed"
if ! live 'backup database'; then
	live 'select 1' >/dev/null || fail "QuestDB does not answer"
	fail "QuestDB did not save its data"
fi
folder=$(as_questdb find "$copy" -mindepth 1 -maxdepth 1 -name '[0-9]*' | sort | tail -n 1)
[ -n "$folder" ] || fail "QuestDB saved nothing in $copy"
start_copy
saved=$(rows copied) || fail "the copy cannot be read"
stop_copy
# Kuboard may delete old rows at this moment.
after=$(rows live) || after=$before
if [ "$saved" -lt "$before" ] && [ "$saved" -lt "$after" ]; then fail "the copy has $saved rows, but QuestDB has $before"; fi
as_questdb tar -czf - -C "$folder" conf db >"$new/questdb.tar.gz" || fail "cannot read the copy"
rm -f "$new/log" "$new/tables"
# QuestDB has no revision, so a counter orders the backups. The lineage is the birth time of the data directory, or 0 if that is unknown.
read_catalog
revision=$(echo "$catalog" | awk '$4 > highest + 0 { highest = $4 } END { print highest + 1 }')
lineage=$(stat -c %W "$data/db")
size=$(stat -c %s "$new/questdb.tar.gz")
publish "size $size" "rows $saved" "revision $revision" "lineage $lineage" "generation 0"
echo "saved $saved rows"
