# Stops a service on a host that lost this role, then removes its secrets. Data is kept. Arguments: units,
# container, files, secrets, entry.
for unit in $units; do
	systemctl cat "$unit" >/dev/null 2>&1 || continue
	systemctl disable --quiet --now "$unit"
	# The service of a timer may be running, or waiting for its next attempt.
	case $unit in *.timer)
		unit=${unit%.timer}.service
		systemctl stop "$unit" 2>/dev/null || true
		;;
	esac
	# systemd remembers a failure even without the unit's file, so `status` would report it if the role returns.
	systemctl reset-failed "$unit" 2>/dev/null || true
done
if [ -n "$container" ] && command -v docker >/dev/null; then
	found=$(docker ps -aq --filter "name=^/$container\$" --filter label=kuboard-ha.config) ||
		fail "Docker does not answer, so $container cannot be removed. Start docker.service, then run kuboard-ha up again"
	if [ -n "$found" ]; then
		docker stop -t 1 "$container" >/dev/null
		docker rm "$container" >/dev/null
	fi
	# Its network has packet rules. Docker keeps a network that another container uses.
	bridge=$(docker network inspect --format '{{index .Options "com.docker.network.bridge.name"}}' "$container-etcd" 2>/dev/null) || bridge=
	[ "$bridge" != "br-$container" ] || docker network rm "$container-etcd" >/dev/null 2>&1 || true
fi
for file in $files; do
	[ -n "$(recorded "file $file")" ] || continue
	remove_file "$file"
	# A package gets its default configuration back. No package has a file with our name.
	case $file in *kuboard*) continue ;; esac
	[ -f "$STATE/originals$file" ] && [ ! -e "$file" ] || continue
	cp -p "$STATE/originals$file" "$file"
	if command -v restorecon >/dev/null 2>&1; then restorecon "$file"; fi
done
case $files in */etc/systemd/system/*) systemctl daemon-reload ;; esac
for secret in $secrets; do rm -f "$STATE/secrets/$secret"; done
# Last, so that the next run repeats this step if it is interrupted.
if [ -n "$entry" ]; then forget "$entry"; fi
