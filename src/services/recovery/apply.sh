# Enables $unit, unless it is empty, and makes systemd read the drop-ins. $first_for are the units of a host that had none so far.
[ -z "$unit" ] || systemctl enable --quiet --no-reload "$unit"
[ -n "$first_for" ] || exec systemctl daemon-reload
for name in $first_for $unit; do
	# systemd reads the drop-in of a unit that is not installed yet together with that unit.
	for folder in /etc/systemd/system* /run/systemd/* /usr/local/lib/systemd/system /usr/lib/systemd/system /lib/systemd/system; do
		[ -e "$folder/$name" ] || continue
		reload_for "$name"
		break
	done
done
