# Bash code: `used FILE` sets $targets to the `ADDRESS=PORT ...` of etcd and QuestDB in this environment of a process, if it names etcd.
# It starts no processes, and the environment does not leave the shell.
# shellcheck disable=SC2016,SC2034  # the inner bash expands its own variables
used='
	used() {
		local line etcd= log= socket
		while IFS= read -r -d "" line; do
			case $line in
			KUBOARD_ETCD_ENDPOINTS=*) line=${line#*=} etcd=${line//,/ } ;;
			KUBOARD_QUEST_DB_URI=*@*) line=${line##*@} log=${line%%/*} ;;
			esac
		done <"$1"
		[ -n "$etcd" ] || return

		set -f
		targets=
		for socket in $etcd $log; do
			if [[ $socket =~ ^\[?([0-9a-f.:]+)\]?:([0-9]+)$ ]]; then targets+=" ${BASH_REMATCH[1]}=${BASH_REMATCH[2]}"; fi
		done
	}
'
