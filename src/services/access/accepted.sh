# Exits 0 if the service accepts connections from this host and from the replica's container. Arguments: service (its name), targets
# (HOST=ADDRESS=PORT …), own (this host's address), container (its name, or empty).

# source_of ADDRESS [COMMAND...] : the source address of connections to ADDRESS. COMMAND enters the container.
source_of() {
	source_to=$1
	shift
	"$@" ip -o route get "$source_to" 2>/dev/null | sed -n 's/.* src \([^ ]*\).*/\1/p'
}

# accepts CLIENT [COMMAND...] : connects to every target. COMMAND enters the container.
accepts() {
	client=$1
	shift
	for target in $targets; do
		host=${target%%=*}
		address=${target#*=}
		port=${address##*=}
		address=${address%=*}
		# shellcheck disable=SC2016  # the inner bash expands its own arguments
		timeout 2 "$@" bash -c "$opens"'opens "$@"' - "$address" "$port" && continue
		# The watch keeps the replica from a member for some time after a fault.
		[ $# = 0 ] || ! "$@" sh -c 'iptables -w -S OUTPUT; ip6tables -w -S OUTPUT' 2>/dev/null | grep -q " $address/.* $port .*kuboard-ha" || continue
		# Other hosts see this host's address, even if a container connects.
		if [ "$address" = "$own" ]; then from=$(source_of "$address" "$@"); else from=$(source_of "$address"); fi
		fail "$service on $host ($address:$port) refuses ${from:-$own}, $client"
	done
}

accepts 'this host'
[ -n "$container" ] || exit 0
pid=$(docker inspect -f '{{.State.Pid}}' "$container" 2>/dev/null) || pid=
case $pid in '' | 0) exit 0 ;; esac
accepts "the container $container" nsenter -t "$pid" -n
