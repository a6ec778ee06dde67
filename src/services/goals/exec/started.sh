# Exits 0 if systemd has no job left for $units. After a boot, sshd answers before the services have started.
# shellcheck disable=SC2086  # $units is a list
jobs=$(systemctl list-jobs --no-legend $units)
for unit in $units; do
	case $jobs in *" $unit "*) sleep 0.3 && fail "$unit has not started yet" ;; esac
done
