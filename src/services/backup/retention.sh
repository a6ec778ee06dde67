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
