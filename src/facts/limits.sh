# The time limits of probes. On a busy host, a limit can run out although the service works. Needs observe.sh before it.

read -r reading_started _ </proc/uptime

# timeout [-k SECONDS] LIMIT COMMAND... : the program, with its limit multiplied by $patience. Notes a limit that ran out.
timeout() {
	timeout_kill=
	if [ "$1" = -k ]; then timeout_kill="-k $2" && shift 2; fi
	timeout_limit=$(($1 * ${patience:-1}))
	shift
	# shellcheck disable=SC2086  # words
	command timeout $timeout_kill "$timeout_limit" "$@" && return
	set -- "$?"
	# busybox returns the status of the process that it killed.
	case $1 in 124 | 137 | 143) echo >"$probes-late" ;; esac
	return "$1"
}

# end_probes : waits for the probes and prints them. The section `busy` says that a limit ran out while this host needed more than 1 s
# for its own reading, which usually takes 0.1 s. On a host without a manifest, nothing has to answer.
end_probes() {
	section wait
	reading_took=$((${time_now%.*}${time_now#*.} - ${reading_started%.*}${reading_started#*.}))
	wait
	print_probes
	if [ "$reading_took" -gt 100 ] && [ -e "$probes-late" ] && [ -n "$manifest" ]; then section busy; fi
	section end
}
