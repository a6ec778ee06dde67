# Prints what became of the command with $id, and whether this host is about to shut down. The output of the command comes last.

# A shutdown passes these states in this order, so one of the tests finds it. logind delays it while a program holds an inhibitor lock.
shuts_down() {
	[ ! -e /run/systemd/shutdown/scheduled ] || return 0
	if systemctl is-active --quiet systemd-logind.service; then
		case $(busctl get-property org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager PreparingForShutdown) in
		*true) return 0 ;;
		esac
	fi
	# Late in a shutdown, systemd no longer answers.
	jobs=$(systemctl list-jobs --no-legend shutdown.target) || return 0
	case $jobs in *shutdown.target*) return 0 ;; esac
	[ "$(systemctl is-system-running)" = stopping ]
}

started_id=
[ ! -f "$folder/started" ] || read -r started_id started_boot process <"$folder/started"
if [ "$started_id" = "$id" ]; then
	echo started
	if [ "$started_boot" != "$boot" ]; then
		echo rebooted
	elif [ -d "/proc/$process" ]; then
		echo running
	fi
	[ ! -s "$folder/status" ] || echo "status $(cat "$folder/status")"
	[ ! -e "$folder/truncated" ] || echo truncated
fi
# This comes after the test for `running`, because the last thing that a command does may be a reboot.
if [ -d /run/systemd/system ] && shuts_down 2>/dev/null; then echo shutting-down; fi
echo output
[ "$started_id" != "$id" ] || [ ! -f "$folder/output" ] || cat "$folder/output"
