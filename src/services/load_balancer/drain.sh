# Sends new requests to the other replicas. Arguments: replica, optional, and entry and id for the manifest. If optional is set, a HAProxy
# that does not know the replica is skipped.
#
# HAProxy uses the backend `logins` while it has fewer servers than `replicas`, so the replica leaves only that one. Its open connections
# stay, and it gets requests again if all other replicas fail. The state `drain` would still accept browsers with its cookie.
if [ -n "$optional" ] && ! admin 'show stat' | grep -qF "logins,$replica,"; then exit 0; fi
record "$entry" "$id"
answer=$(admin "set server logins/$replica state maint")
[ -z "$answer" ] || fail "HAProxy answers: $answer"

# Open requests get 3 s. Terminals may stay open for hours.
for _ in 1 2 3 4 5 6 7 8 9 10; do
	open=$(admin 'show stat' | awk -F , -v replica="$replica" '$1 ~ /^(replicas|logins)$/ && $2 == replica { open += $5 } END { print open + 0 }')
	[ "$open" != 0 ] || break
	sleep 0.3
done
