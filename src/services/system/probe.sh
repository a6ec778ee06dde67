# Prints the first line of the version of HAProxy and Keepalived, and an SELinux boolean. Arguments: boolean.
for program in haproxy keepalived; do
	if banner=$(exec "$program" -v 2>&1); then
		printf '%s %s\n' "$program" "${banner%%
*}"
	fi
done
getsebool "$boolean"
