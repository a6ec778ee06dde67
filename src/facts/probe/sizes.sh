# Prints `DEVICE KIB PATH` for the directories on disks with less than 2 GiB or 15 % free. Argument: growing (paths).
# shellcheck disable=SC2086  # a list of words
rooms=$(stat -f -c '%a %b %S %n' $growing "${docker_root:-/var/lib/docker}")
while read -r free all block path && [ -n "$path" ]; do
	[ $((free * block)) -lt 2147483648 ] || [ $((free * 100)) -lt $((all * 15)) ] || continue
	size=$(timeout 1 du -sxkH -- "$path" | cut -f1) && printf '%s %s %s\n' "$(findmnt -nrfo MAJ:MIN -T "$path")" "$size" "$path" &
done <<ROOMS
$rooms
ROOMS
wait
