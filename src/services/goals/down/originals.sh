# restore_originals : puts back the files of packages that steps have replaced, where these are deleted.
restore_originals() {
	[ -d "$STATE/originals" ] || return 0
	# No package has such a name. Another cluster on this host wrote the file between an observation and a step.
	find "$STATE/originals" -type f ! -name '*kuboard-ha*' | while IFS= read -r original; do
		path=${original#"$STATE/originals"}
		if [ ! -e "$path" ] && [ -d "${path%/*}" ]; then
			cp -p "$original" "$path"
			if command -v restorecon >/dev/null 2>&1; then restorecon "$path"; fi
			sync "$path" 2>/dev/null || sync
		fi
	done
	delete_tree "$STATE/originals"
}

