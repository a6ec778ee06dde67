# Prints failures of services that run. Arguments: watched (units), container (empty without a replica), targets (ADDRESS=PORT ...,
# if the container does not name its own), data_dir (of the replica), watch_error (a file), and those of find_replica.

# The processes that a signal has stopped. The name of a program may contain brackets.
stopped=$(grep -ls ') T [^)]*$' /proc/[0-9]*/stat)

# frozen NAME CGROUP : prints those of them in this cgroup.
frozen() {
	for stat in $stopped; do
		pid=${stat#/proc/} pid=${pid%/stat}
		while read -r line; do
			case $line in *":$2") echo "frozen $1 $pid" && break ;; esac
		done <"/proc/$pid/cgroup"
	done
}
for unit in $watched; do frozen "$unit" "/system.slice/$unit"; done
frozen systemd /init.scope

for stat in $stopped; do
	pid=${stat#/proc/} pid=${pid%/stat}
	find "/proc/$pid/fd" \( -lname '/var/lib/dpkg/lock*' -o -lname /var/lib/apt/lists/lock -o -lname '*/.rpm.lock' \) -printf "locks $pid\n" -quit
done
[ -n "$container" ] && [ -d "$STATE" ] || exit 0

find_replica || exit 0
# shellcheck disable=SC3013  # dash, bash and busybox have -ef
[ ! -d "$process/root/data" ] || [ "$process/root/data" -ef "$data_dir" ] || echo hidden-data
[ ! -e "$watch_error" ] || { read -r line <"$watch_error" && echo "watch-error $line"; }

while IFS=: read -r _ controllers path; do
	case $controllers:$path in :/?* | name=systemd:/?*) frozen "$container" "$path" && break ;; esac
done <"$process/cgroup"
read -r forwards </proc/sys/net/ipv4/ip_forward
echo "forwards $forwards"

# find_cut [ENVIRONMENT] : puts the targets that the container cannot reach into $cut. $status is 0 unless the limit has run out.
find_cut() {
	# shellcheck disable=SC2016  # the inner bash expands its own variables
	capture 2 nsenter --net="$process/ns/net" bash -c "$opens$used"'
		targets=$2
		[ -z "$1" ] || used "$1"
		echo "entered $targets;"
		set -- $targets
		try() { opens "${1%=*}" "${1#*=}" && echo "<$1>"; }
		for target in "${@:2}"; do try "$target" & done
		[ -z "$1" ] || try "$1"
		wait' - "${1:-}" "$targets"
	status=$? cut=
	case $captured in entered*) ;; *) echo untested && exit 0 ;; esac
	targets=${captured%%;*} && targets=${targets#entered}
	for target in $targets; do
		case $captured in *"<$target>"*) ;; *) cut="$cut $target" ;; esac
	done
}

find_cut "$process/environ"
[ -n "$cut" ] || exit 0
# The rules of the watch.
timeout 1 nsenter --net="$process/ns/net" sh -c 'iptables -w -S OUTPUT; ip6tables -w -S OUTPUT' |
	sed -n 's/.* -d \([^/]*\).* --dport \([0-9]*\) .*kuboard-ha.*/avoided \1 \2/p'
# The watch may have lifted a rule after it refused the connection.
if [ "$status" = 0 ]; then targets=$cut && find_cut; fi
for target in $cut; do echo "unreachable ${target%=*} ${target#*=}"; done
