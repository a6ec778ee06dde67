# read_pod FILE : prints the image, ports, variables and data directory in the manifest of a static pod. It is read on the host because it may
# contain secrets. Only YAML's block style is understood, which Kuboard's manual and kuboard-spray use. $secret_names matches names of secrets.
read_pod() {
	awk -v secret_names="$secret_names" '
		function plain(text) { sub(/[ \t]+#.*/, "", text); gsub(/["\047]/, "", text); return text }
		function end_item(name) {
			name = plain(item["name"])
			if (("value" in item) && name != "") {
				if (name ~ secret_names || name == "KUBOARD_QUEST_DB_URI" || item["value"] ~ /^[|>]/) print "secret " name
				else print "pod-env " name " " item["value"]
			}
			if ("hostPort" in item) print "port " plain(item["containerPort"]) (item["protocol"] ~ /UDP/ ? "/udp " : "/tcp ") plain(item["hostPort"])
			if (plain(item["mountPath"]) ~ /^\/data\/?$/) volume = name
			if ("hostPath" in item) paths[name] = plain(item["path"])
			split("", item)
		}
		{ sub(/[ \t\r]+$/, "") }
		/^ *(#|$)/ { next }
		{
			match($0, /^[ -]*/)
			column = RLENGTH
			if (/^ *-/ || column < item_column) { end_item(); item_column = column }
			key = value = substr($0, column + 1)
			sub(/:.*/, "", key)
			sub(/^[^:]*: */, "", value)
			item[key] = value
			if (key == "image" && value ~ /kuboard[:@]/) print "image " plain(value)
		}
		END { end_item(); if (volume in paths) { sub(/\/$/, "", paths[volume]); print "volume " paths[volume] } }' "$1"
}

# pod_manifest FOLDER : prints the manifest of Kuboard's pod that was last written or moved there.
pod_manifest() {
	# shellcheck disable=SC2012  # only ls sorts by time
	ls -tcd "$1"/*.y*ml | while IFS= read -r file; do
		if grep -qsE '^kind:.*Pod\b' "$file" && grep -qsE 'image:.*[/ ]kuboard[:@]' "$file"; then printf '%s\n' "$file"; fi
	done | head -n 1
}
