# Sends new requests to the other replicas. Arguments: replica, optional, and entry and id for the manifest. If optional is set, a HAProxy
# that does not know the replica is skipped.
#
# HAProxy uses the servers of `logins` while they are fewer than `replicas`, so the replica leaves only that backend. Its open connections
# stay, and it gets requests again if all other replicas fail. The state `drain` would still accept browsers with its cookie.
if [ -n "$optional" ] && ! admin 'show stat' | grep -qF "logins,$replica,"; then exit 0; fi

# Without another server there, the drain would have no effect. One that has failed returns after 15 s.
for _ in $(seq 40); do
	admin 'show stat' | awk -F , -v replica="$replica" '$1 == "logins" && $2 != replica && $2 != "BACKEND" {
		if ($18 ~ /^UP/) is_up = 1; else if ($18 ~ /^DOWN /) returns = 1 } END { exit is_up || !returns }' || break
	sleep 0.5
done
record "$entry" "$id"
answer=$(admin "set server logins/$replica state maint")
[ -z "$answer" ] || fail "HAProxy answers: $answer"

# Open requests get 3 s. Terminals may stay open for hours.
for _ in 1 2 3 4 5 6 7 8 9 10; do
	open=$(admin 'show stat' | awk -F , -v replica="$replica" '$1 ~ /^(replicas|logins|working)$/ && $2 == replica { open += $5 } END { print open + 0 }')
	[ "$open" != 0 ] || break
	sleep 0.3
done
