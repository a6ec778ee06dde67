# Resolves $names as the container of the replica does. Prints `file NAME ADDRESS...` from the host's /etc/hosts, and `dns NAME [ADDRESS]`
# or `silent`. Arguments: names, entry (of the manifest, with the names that the container has got), and those of find_replica.
passed=" $(recorded "$entry") "
for pair in $passed; do
	case " $names " in *" ${pair%%:*} "*) ;; *) names="$names ${pair%%:*}" ;; esac
done
[ -n "$names" ] || exit 0

awk -v names="$names" '
	{ sub(/#.*/, ""); for (i = 2; i <= NF; i++) found[tolower($i)] = found[tolower($i)] " " $1 }
	END { for (i = split(names, wanted); i; i--) print "file", wanted[i] found[wanted[i]] }' /etc/hosts

# Before the container runs, these are the servers that Docker will give it.
servers=$probes-resolv.conf enter=
if find_replica; then
	enter="nsenter --net=$process/ns/net"
	head -c 4096 "$process/root/etc/resolv.conf"
elif ! tr -d ' \t\r\n' </etc/docker/daemon.json | sed -n 's/.*"dns":\[\([^]]*\)].*/\1/p' | tr , '\n' | sed -n 's/"\(.*\)"/nameserver \1/p' | grep .; then
	if grep -q '^nameserver 127.0.0.53' /etc/resolv.conf; then cat /run/systemd/resolve/resolv.conf; else cat /etc/resolv.conf; fi
fi >"$servers"

for name in $names; do
	case $passed in *" $name:"*) continue ;; esac
	# shellcheck disable=SC2016,SC2086  # the inner shell fills in its own arguments; $enter is a command
	timeout 2 $enter unshare -m sh -c 'mount --bind "$1" /etc/resolv.conf || exit
		answer=$(getent -s dns ahosts "$2")
		case $? in 0 | 2) echo "dns $2 ${answer%% *}" ;; esac' - "$servers" "$name" || [ $? != 124 ] || echo silent &
done
wait
