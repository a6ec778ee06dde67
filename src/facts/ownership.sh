# Prints the first entries of some directories that belong to other programs. Argument: directories (KIND=PATH ...).
set --
for directory in $directories; do set -- "$@" "${directory#*=}"; done
modes=$(stat -c '<%n %u:%g:%a>' "$@")

for directory in $directories; do
	kind=${directory%%=*} directory=${directory#*=}
	[ -d "$directory" ] || continue

	# The checks of each service judge its data, whoever owns it.
	case $kind in
	etcd) data=member ;;
	questdb) data='db|db.copy' ;;
	kuboard)
		data='kuboard_agent_key|etcd-data|questdb'
		[ ! -e "$directory/kuboard_agent_key" ] || echo mounted
		;;
	*)
		data=
		case $modes in *"<$directory 0:0:755>"*) continue ;; esac
		;;
	esac

	# Most directories have nothing else, which the shell sees without a process.
	others=none
	for entry in "$directory"/* "$directory"/.[!.]* "$directory"/..?*; do
		case "|$data|" in *"|${entry##*/}|"*) continue ;; esac
		[ -L "$entry" ] || [ -e "$entry" ] || continue
		if is_own_name "$kind" "${entry##*/}"; then others=own-names; else others=some && break; fi
	done
	case $others in
	none) continue ;;
	own-names) entry=$(find "$directory/" -mindepth 1 -maxdepth 1 ! -user "$kind" -print -quit) && [ -z "$entry" ] && continue ;;
	esac
	entries foreign "$kind" "$directory" | grep -m 3 -vE "/(${data:+$data|}aside-[^/]*|[^/]*\.edited[^/]*)\$"
done
