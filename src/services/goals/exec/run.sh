# Runs the command of the user, and leaves its exit status and output in $folder. So they survive a lost connection and a reboot.
# Arguments: id, words (quoted for the shell), limit (seconds), size (bytes of output to keep), awaits (`yes` to wait for child processes).
started_id=
[ ! -f "$folder/started" ] || read -r started_id _ <"$folder/started" || true
[ "$started_id" != "$id" ] || fail 'the command has already run on this host'
rm -rf "$folder"
mkdir -p "$folder"
echo "$id $boot $$" >"$folder/started"
sync "$folder/started" "$folder" 2>/dev/null || sync
eval "set -- $words"

# A secret is masked only if it is complete, so this many more bytes are kept and then dropped.
margin=4096
{
	umask 022
	# env starts a program, never a function of this shell. A daemon that the command leaves must not inherit the lease.
	# The user has chosen this limit, so the pace does not change it.
	exec timeout -k 5 "$limit" env -- "$@" </dev/null 9>&- &
	group=$!
	status=0
	wait "$group" || status=$?
	umask 077
	echo "$status" >"$folder/status"
	# timeout makes its own process group. A process in it may still reboot the host.
	while [ "$awaits" = yes ] && kill -s 0 -- "-$group" 2>/dev/null; do sleep 0.2; done
} 2>&1 | tail -c "$((size + margin))" >"$WORK/command"
first=1
if [ "$(wc -c <"$WORK/command")" -ge "$((size + margin))" ]; then
	: >"$folder/truncated"
	first=$((margin + 1))
fi
tr -d '\000' <"$WORK/command" | hide_secrets | tail -c "+$first" >"$folder/output"
rm -f "$WORK/command"
