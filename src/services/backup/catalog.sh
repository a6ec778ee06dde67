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

# Sets $catalog to the complete backups in $backups, without damaged ones and those of other installations, and $latest to the one that was
# taken last. Backups without an identity come before generation 0.
read_catalog() {
	read_manifest
	latest=
	if [ -f "$notes/latest" ]; then read -r latest <"$notes/latest" || :; fi
	without_id=unknown
	if has_private_backups; then without_id=$installation; fi
	catalog=$(cd "$backups" && printf '%s\n' [0-9]*Z-*/* | awk -F / -v installation="$installation" -v without_id="${installation:+$without_id}" '
		BEGIN { format["etcd.db"] = "snapshot"; format["objects"] = "objects"; format["questdb.tar.gz"] = "audit-log" }
		function value(key, otherwise) { return info[key] == "" ? otherwise : info[key] }
		$1 ~ /^[0-9T]*Z-[a-z0-9.-]*$/ && ($2 in format) {
			split("", info)
			path = $1 "/info"
			while ((getline line <path) > 0) if (split(line, words, " ") == 2) info[words[1]] = words[2]
			close(path)
			if (info["damaged"] != "") next
			# An id such as 12e45678 must not be compared as a number.
			if (info["taken"] !~ /^[0-9]+$/ || "id" value("installation", without_id) != "id" installation) next
			content = (info["users"] + info["keys"] + info["rows"] > 0) ? "data" : "empty"
			print info["taken"], value("generation", -1), value("lineage", 0), value("revision", 0), format[$2], content,
				value("reason", "unknown"), $1, $1
		}'
	)
}
