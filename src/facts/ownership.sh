# Prints the first entries of some directories that belong to other programs. Argument: directories (KIND=PATH ...).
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
		[ "$(stat -c %u:%g:%a "$directory")" != 0:0:755 ] || continue
		;;
	esac

	# Most directories have nothing else, which the shell sees without a process.
	has_others=false
	for entry in "$directory"/* "$directory"/.[!.]* "$directory"/..?*; do
		case "|$data|" in *"|${entry##*/}|"*) continue ;; esac
		if [ -L "$entry" ] || [ -e "$entry" ]; then has_others=true && break; fi
	done
	! $has_others || entries foreign "$kind" "$directory" | grep -m 3 -vE "/(${data:+$data|}aside-[^/]*)\$"
done
