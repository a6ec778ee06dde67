# Stops a service on a host that lost this role, then removes its secrets. Data is kept. Arguments: units,
# container, files, secrets, entry.
for unit in $units; do
	if systemctl cat "$unit" >/dev/null 2>&1; then systemctl disable --quiet --now "$unit"; fi
done
if [ -n "$container" ] && command -v docker >/dev/null; then
	found=$(docker ps -aq --filter "name=^/$container\$" --filter label=kuboard-ha.config) ||
		fail "Docker does not answer, so $container cannot be removed. Start docker.service, then run kuboard-ha up again"
	if [ -n "$found" ]; then
		docker stop -t 1 "$container" >/dev/null
		docker rm "$container" >/dev/null
	fi
fi
for file in $files; do
	if [ -n "$(recorded "file $file")" ]; then remove_file "$file"; fi
done
case $files in */etc/systemd/system/*) systemctl daemon-reload ;; esac
for secret in $secrets; do rm -f "$STATE/secrets/$secret"; done
# Last, so that the next run repeats this step if it is interrupted.
if [ -n "$entry" ]; then forget "$entry"; fi
