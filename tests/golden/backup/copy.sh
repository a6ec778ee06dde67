#!/bin/sh
# Written by kuboard-ha: change the inventory, not this file.
#
# Copies the newest backup of this host to another place, encrypted, unless a host did so recently. kuboard-ha-backup.service runs this
# after each backup. With the argument `now`, other copies do not matter. With `audit-log`, it copies the newest backup of the audit log.
#
# The name of a copy describes it, so that a user and the retention can choose without the private key:
#   CLUSTER-BACKUP_INSTALLATION_gGENERATION_lLINEAGE_rREVISION_bBYTES.FORMAT[.before-restore][.no-users|.empty].tar.age
# Earlier versions count and delete all copies without an underscore.
set -eu
umask 077
export LC_ALL=C

cluster=kuboard
folder='s3:bucket/kuboard'
recipient=age1recipient
state=/var/lib/kuboard-ha/kuboard
host=etcd2
keep=35
work=$state/backups/copying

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

if [ "${1:-}" = audit-log ]; then
	is_audit_log=1 backups=$state/backups/audit-log unit=kuboard-ha-audit-log.service empty=empty
	failed=$backups/failed
else
	is_audit_log=0 backups=$state/backups unit=kuboard-ha-backup.service empty=no-users
	failed=$backups/copy-failed
fi
# A shutdown says nothing about the storage.
trap 'failed=; fail "the copy was interrupted"' HUP INT TERM

clean_up() { rm -rf "$work"; }

# remote MINUTES ARGUMENTS...: runs rclone. Its configuration is a copy, because rclone changes it. A key for one bucket may not create any.
remote() {
	limit=${1}m
	shift
	timeout -k 10 "$limit" env -i PATH="$PATH" HOME="$work" RCLONE_S3_NO_CHECK_BUCKET=true rclone --config "$work/rclone.conf" \
		--contimeout 20s --timeout 1m --retries 2 --low-level-retries 3 "$@" 2>"$work/log"
}

# why STATUS: the last message of rclone, without passwords.
why() {
	if [ "$1" = 124 ]; then echo "no answer in time" && return; fi
	# A message may have several lines, and only the first one has a date.
	sed -n '/^20[0-9][0-9]\//h; //!H; $ {x; s/[[:space:]][[:space:]]*/ /g; s/^[0-9/]* [0-9:]* \([A-Z]* : \)*//
		s/^Failed to .* error was: //; s/^error in ListJSON: //; s/,* request id: .*//; p;}' "$work/log" | awk '
		NR == FNR {
			at = index($0, "=")
			name = substr($0, 1, at)
			value = substr($0, at + 1)
			gsub(/^ +| +$/, "", value)
			if (at && length(value) > 5 && name !~ /^(type|provider|region|endpoint|host|user|port) *=/) secrets[value]
			next
		}
		{
			for (value in secrets) while (at = index($0, value)) $0 = substr($0, 1, at - 1) "***" substr($0, at + length(value))
			print
		}' "$work/rclone.conf" -
}

# Writes a line of a catalog for each copy to $work/copies, the newest first. Each has one more word in front: the owner (`own`,
# `foreign`, `unknown`) or `partial`. On some storage, an interrupted upload leaves a file that is smaller than its name says.
list() {
	status=0
	remote 2 lsf --files-only --format sp "$folder" >"$work/names" || status=$?
	# 3: the folder does not exist yet.
	case $status in 0 | 3) ;; *) fail "cannot list $folder: $(why "$status")" ;; esac
	awk -F ';' -v prefix="$cluster-" -v installation="$installation" -v is_audit_log="$is_audit_log" '
		# Not every awk has mktime. Years start in March here, so that the leap day comes last.
		function seconds(time, year, month, days) {
			month = (substr(time, 5, 2) + 9) % 12
			year = substr(time, 1, 4) - (month >= 10)
			days = 365 * year + int(year / 4) - int(year / 100) + int(year / 400) + int((153 * month + 2) / 5) + substr(time, 7, 2) - 719469
			return sprintf("%.0f", days * 86400 + substr(time, 10, 2) * 3600 + substr(time, 12, 2) * 60 + substr(time, 14, 2))
		}
		NF == 2 && index($2, prefix) == 1 {
			name = substr($2, length(prefix) + 1)
			if (name !~ /^[0-9]+T[0-9]+Z-[a-z0-9._-]+\.tar\.age$/ || index(name, "Z") != 16) next
			if ((name ~ /\.audit-log(\.empty)?\.tar\.age$/) != is_audit_log) next
			if (split(name, part, "_") == 1) print "unknown", seconds(name), 0, 0, 0, "-", "-", "-", "-", $2
			if (name !~ /^[^_]*_[a-z0-9]+_g[0-9]+_l[0-9]+_r[0-9]+_b[0-9]+\./) next
			split(part[6], ending, ".")
			owner = part[2] == "unknown" ? "unknown" : ("id" part[2] == "id" installation) ? "own" : "foreign"
			# rclone prints -1 for an unknown size.
			if ($1 >= 0 && "b" $1 != ending[1]) {
				if (owner != "own") next
				owner = "partial"
			}
			content = (part[6] ~ /\.(no-users|empty)\./) ? "empty" : "data"
			reason = (part[6] ~ /\.before-restore\./) ? "before-restore" : "unknown"
			print owner, seconds(name), substr(part[3], 2), substr(part[4], 2), substr(part[5], 2), ending[2], content, reason, part[1], $2
		}' "$work/names" >"$work/unsorted"
	sort -k 2,2nr -k 1,1 "$work/unsorted" >"$work/copies"
}

# newest OWNERS: prints `TAKEN FOLDER/FILE` for the newest copy of these owners that is not from the future.
newest() {
	FOLDER=$folder awk -v owners="$1" -v limit=$((now + skew)) '$1 ~ owners && $2 <= limit { print $2, ENVIRON["FOLDER"] "/" $10; exit }' \
		"$work/copies"
}

# Sets $name to the backup that this host took last, and $start and $ending to the name of its copy before and after the size.
choose() {
	entry=$(echo "$catalog" | sort -k 1,1nr | awk -v latest="$latest" -v limit=$((now + skew)) '
		$1 <= limit && (!entry || $8 == latest) { entry = $0 }
		END { print entry }')
	[ -n "$entry" ] || fail "this host has no backup yet"
	# shellcheck disable=SC2086  # the words of a catalog
	set -- $entry
	name=$8 identity=g$2_l$3_r$4 ending=.$5
	if [ "$2" -lt 0 ]; then identity=g0_l0_r0; fi
	if [ "$7" = before-restore ]; then ending=$ending.$7; fi
	if [ "$6" = empty ]; then ending=$ending.$empty; fi
	start=$cluster-${name}_${installation:-unknown}_${identity}_b ending=$ending.tar.age
}

# Uploads under the final name, because renaming needs the permission to delete on S3.
upload() {
	size=$(du -sk "$backups/$name" | cut -f 1)
	need_room $((size + 1024)) "$work"
	{ tar -cf - -C "$backups" "$name" || : >"$work/incomplete"; } | age -r "$recipient" >"$work/copy" || fail "cannot encrypt $name"
	[ ! -e "$work/incomplete" ] || fail "cannot read $name"
	size=$(stat -c %s "$work/copy")
	remote 25 copyto "$work/copy" "$folder/$start$size$ending" || fail "cannot copy $name to $folder: $(why $?)"
	rm "$work/copy"
}

prune() {
	# An operation may have begun during the upload.
	read_manifest
	own=$(sed -n 's/^own //p' "$work/copies")
	# Another host may be uploading at this moment.
	partial=$(awk -v host="$host" '$1 == "partial" && substr($9, 18) == host "" { print $10 }' "$work/copies")
	for file in $(expired "$own" "$name") $partial; do
		# The storage may forbid this on purpose.
		remote 2 deletefile "$folder/$file" || break
	done
}

# Writes the files that `status` reads. It judges the dates itself, because the clock may be wrong during this run.
report() {
	newest 'own|unknown' >"$work/copy-newest"
	FOLDER=$folder awk '$1 == "own" && ++count <= 10 { print $2, ENVIRON["FOLDER"] "/" $10 }' "$work/copies" >"$work/copy-dates"
	# An installation that ended before this one began is no problem.
	first=$(awk '$1 == "own" { taken = $2 } END { print taken }' "$work/copies")
	newest foreign | awk -v first="${first:-0}" '$1 > first' >"$work/copy-foreign"
	mv "$work"/copy-* "$backups/"
}

lock "$state/backups/copy-lock" 1800
rm -rf "$work"
mkdir -p "$work" "$backups"
cp "$state/secrets/rclone-config" "$work/rclone.conf"
now=$(date +%s)
read_catalog
list
last=$(newest '^own')
# The hosts take turns. If the one that usually copies is down, the next one finds only an old copy.
if [ -n "${1:-}" ] || [ -z "$last" ] || [ $((now - ${last%% *})) -ge 16200 ]; then
	choose
	if ! grep -q "^\(own\|unknown\) .* $start" "$work/copies"; then
		upload
		list
	fi
	prune
fi
report
rm -f "$failed"
