# Prints `loaded` if the kernel has the rules. Unless they are the wanted ones, it also prints `user|container FROM TO WHO` for each
# connection of another user or container to these ports. Arguments: script, key (of the wanted script), ports (a filter of ss), container,
# users (of our services).
[ -e "$STATE/manifest" ] || exit 0
if [ -e "$script" ] && timeout 4 sh "$script" check; then
	echo loaded
	case $manifest in *"file $script $key "*) exit 0 ;; esac
fi

ours=$(for user in $users; do printf ' uid:%s ' "$(id -u "$user")"; done)
ss -Htne state established "( $ports )" | awk -v ours="$ours" '
	match($0, /uid:[0-9]+/) && !index(ours, " " substr($0, RSTART, RLENGTH) " ") { print "user", $3, $4, "the user with", substr($0, RSTART, RLENGTH) }'

replica=
if is_active docker.service; then replica=$(timeout "$stall" docker inspect --type container -f '{{.State.Pid}}' "$container") || [ $? = 1 ] || exit 0; fi
# The first process in each network namespace.
find /proc/[0-9]*/ns/net -maxdepth 0 -printf '%l %p\n' | awk '!seen[$1]++ { print $2 }' | while read -r namespace; do
	# shellcheck disable=SC3013  # dash, bash and busybox have -ef
	if [ "$namespace" -ef /proc/self/ns/net ] || [ "$namespace" -ef "/proc/$replica/ns/net" ]; then continue; fi
	process=${namespace%/ns/net}
	read -r name <"$process/comm"
	nsenter --net="$namespace" ss -Htn state established "( $ports )" | while read -r _ _ from to _; do
		case $to in *127.0.0.1[]:]*) continue ;; esac
		printf 'container %s %s the container with process %s, %s\n' "$from" "$to" "${process##*/}" "$name"
	done
done
