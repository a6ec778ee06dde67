# Stops a service on a host that lost this role, then removes its secrets. Data is kept. Arguments: units,
# container, files, secrets, entry.
for unit in $units; do
	if systemctl cat "$unit" >/dev/null 2>&1; then
		systemctl disable --quiet --now "$unit"
	else
		# A unit keeps running if somebody deletes its file.
		systemctl stop "$unit" 2>/dev/null || true
		systemctl disable --quiet "$unit" 2>/dev/null || true
	fi
	# The service of a timer may be running, or waiting for its next attempt.
	case $unit in *.timer)
		unit=${unit%.timer}.service
		systemctl stop "$unit" 2>/dev/null || true
		;;
	esac
	# systemd remembers a failure even without the unit's file, so `status` would report it if the role returns.
	systemctl reset-failed "$unit" 2>/dev/null || true
done

answers() { systemctl is-active --quiet docker.service && timeout 15 docker version >/dev/null 2>&1; }

# Without Docker, this ends the container and takes its restart policy away, which Docker reads from the file at its start.
disable_container() {
	root=$(systemctl cat docker.service 2>/dev/null | sed -n 's/^ExecStart=.*--data-root[= ]\([^ ]*\).*/\1/p' | tail -n 1)
	[ -n "$root" ] || root=$(sed -n 's/.*"data-root"[^"]*"\([^"]*\)".*/\1/p' /etc/docker/daemon.json 2>/dev/null) || true
	# With userns-remap, the containers are one directory further down.
	for folder in "${root:=/var/lib/docker}"/containers/* "$root"/*.*/containers/*; do
		grep -s "\"Name\":\"/$container\"" "$folder/config.v2.json" | grep -qF '"kuboard-ha.config":' || continue
		# In place, because the disk may be full. On a read-only one, the container cannot start anyway once its secrets are gone.
		file=$folder/hostconfig.json
		if text=$(sed 's/"RestartPolicy":{"Name":"[^"]*"/"RestartPolicy":{"Name":"no"/' "$file"); then
			printf "%-$(wc -c <"$file")s" "$text" | dd of="$file" conv=notrunc,fsync 2>/dev/null || true
		fi
		grep -lsF "${folder##*/}" /proc/[0-9]*/cgroup | cut -d / -f 3 | xargs -r kill -KILL 2>/dev/null || true
	done
}

[ -z "$container" ] || command -v docker >/dev/null || container=
if [ -n "$container" ] && ! answers; then
	disable_container
	timeout 45 systemctl start docker.service 2>/dev/null && answers || container=
fi
if [ -n "$container" ]; then
	found=$(docker ps -aq --filter "name=^/$container\$" --filter label=kuboard-ha.config)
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
for secret in $secrets; do
	rm -f "$STATE/secrets/$secret"
	forget "operation rotation:$secret"
done
# Last, so that the next run repeats this step if it is interrupted.
if [ -n "$entry" ]; then forget "$entry"; fi
