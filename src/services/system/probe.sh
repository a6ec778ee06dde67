# Prints the first line of the version of HAProxy and Keepalived, a low limit of open files, and an SELinux boolean. Arguments: boolean.
for program in haproxy keepalived; do
	if banner=$(exec "$program" -v 2>&1); then
		printf '%s %s\n' "$program" "${banner%%
*}"
	fi
done
# HAProxy raises its own limit of open files. Where root may not do that, the limit of systemd applies.
# shellcheck disable=SC3045  # dash, bash and BusyBox have it
(ulimit -n 65536) 2>/dev/null || awk '/^Max open files/ { print "most-files", $5 }' /proc/1/limits
getsebool "$boolean"
