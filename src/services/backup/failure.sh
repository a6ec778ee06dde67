# fail REASON: ends the script. `status` recognises a temporary failure by the first words of the reason.
fail() {
	failure=$1
	exit 1
}

# on_exit STATUS: cleans up. After any failure, it records the reason and the time of the first failure in the file $failed, if that is set.
on_exit() {
	set +e
	if "$is_locked"; then clean_up; fi
	[ "$1" != 0 ] || exit 0
	failure=${failure:-a command failed with exit code $1; see journalctl -u $unit}
	if [ -n "$failed" ]; then
		since=$(sed -n 's/^since //p' "$failed" 2>/dev/null)
		printf '%s\n' "since ${since:-$(date +%s)}" "reason $failure" >"$failed"
	fi
	printf '%s\n' "$failure" >&2
	exit 1
}

# lock FILE SECONDS: waits for other runs. Only the run with the lock may touch the work files.
lock() {
	mkdir -p "${1%/*}"
	exec 9>"$1"
	flock -w "$2" 9 || fail "another run has held $1 for $2 s"
	is_locked=true
}

failure='' failed='' is_locked=false
trap 'on_exit $?' EXIT
trap 'fail "the backup was interrupted"' HUP INT TERM
