# verdict FILES : prints what judge.sh has found, and sets $owner to the hardware address of another machine with the floating address.
verdict() {
	owner=-
	[ -e "$1.rank" ] || return 0
	read -r now _ </proc/uptime
	if read -r since word owner keepalived _ <"$1.memory" && [ $((${now%.*} - since)) -lt 15 ]; then
		# SELinux or a limit of the kernel can refuse the watches of inotify.
		for file in "/proc/$keepalived/fdinfo"/*; do
			while read -r line; do
				case $line in inotify*) echo "verdict $word" && return ;; esac
			done <"$file"
		done
		[ ! -d "/proc/$keepalived" ] || echo 'verdict unread'
	elif owner=- && [ $(($(date +%s) - $(stat -c %Y "$1.rank"))) -ge 15 ]; then
		echo 'verdict stale'
	fi
} 2>/dev/null
