# remove_created_directories : removes the directories that steps have created, if they are empty. The deepest come first.
remove_created_directories() {
	created directory | sort -ru | while IFS= read -r created_directory; do
		rmdir "$created_directory" 2>/dev/null || true
	done
}

# unpacked DIRECTORY : prints the paths that came from its archive. Format 3 has no list, so there the directory must be unchanged.
unpacked() {
	created unpacked | grep -F "$1/" && return 0
	case $(recorded "install $1") in *" $(tree_stamp "$1")") find "$1/" ;; esac
}

# former_directories SERVICE DIRECTORY : prints those that the service had before its data was moved to DIRECTORY.
former_directories() {
	{ created directory && created taken; } | while read -r former _; do
		case $1 in
		kuboard) [ -e "$former/kuboard_agent_key" ] ;;
		*) [ "$(stat -c %U "$former" 2>/dev/null)" = "$1" ] ;;
		esac || continue
		[ "$former" = "$2" ] || printf '%s\n' "$former"
	done | sort -u
}

# data_directories SERVICE DIRECTORY : prints it, and the former ones without a database. Another installation may use the others now.
data_directories() {
	for former in $(former_directories "$@"); do
		[ -e "$former/member" ] || [ -e "$former/db" ] || printf '%s\n' "$former"
	done
	printf '%s\n' "$2"
}

