# Ends a drain. Arguments: replica, entry. HAProxy forgets a drain when it stops or reloads, and may no longer know the replica.
[ -n "$(recorded "$entry")" ] || exit 0
if systemctl is-active --quiet haproxy.service; then admin "set server logins/$replica state ready" >/dev/null; fi
forget "$entry"
