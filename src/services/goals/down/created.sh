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

# data_directories SERVICE DIRECTORY : prints it, and those that the service had before its data was moved.
data_directories() {
	{ created directory && created taken; } | while read -r former _; do
		case $1 in
		kuboard) [ -e "$former/kuboard_agent_key" ] ;;
		*) [ "$(stat -c %U "$former" 2>/dev/null)" = "$1" ] ;;
		esac || continue
		[ "$former" = "$2" ] || printf '%s\n' "$former"
	done | sort -u
	printf '%s\n' "$2"
}

