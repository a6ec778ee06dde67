# $units $since : the state and the log of each unit. Lines of its last start begin with '>', lines of the
# last $since seconds with '<'.

# addition FILE : prints a file of the unit that kuboard-ha did not write, with the names of its settings for etcd.
addition() {
	case $1 in */service.d/*) return 0 ;; esac
	[ -f "$1" ] && [ -z "$(recorded "file $1")" ] || return 0
	printf 'addition %s %s\n' "$1" "$(grep -v '^ *[#;]' "$1" | grep -o 'ETCD_[A-Z0-9_]*=' | tr '=\n' '  ')"
}

for unit in $units; do
	printf 'unit %s\n' "$unit"
	run=
	while IFS='=' read -r key value; do
		case $key in
		InvocationID) run=$value ;;
		DropInPaths) for file in $value; do addition "$file"; done ;;
		EnvironmentFile*) addition "${value% (*}" ;;
		*) printf '%s=%s\n' "$key" "$value" ;;
		esac
	done <<STATE
$(timeout 2 systemctl show -p LoadState,ActiveState,SubState,Result,ExecMainCode,ExecMainStatus,NRestarts,InvocationID,DropInPaths,EnvironmentFiles "$unit" 2>/dev/null)
STATE
	if [ -n "$run" ]; then
		timeout 2 journalctl "_SYSTEMD_INVOCATION_ID=$run" + "INVOCATION_ID=$run" -n 300 -o cat --no-pager -q 2>/dev/null |
			cut -c1-4000 | redact | sed 's/^/>/'
	fi
	# With --since, -n takes the oldest lines unless -r is given.
	timeout 2 journalctl -u "$unit" --since "-${since}s" -r -n 300 -o cat --no-pager -q 2>/dev/null | tac |
		cut -c1-4000 | redact | sed 's/^/</'
done
