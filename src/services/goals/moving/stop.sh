# Stops the old container for good, and keeps it with its data. Arguments: container, kept (its new name).
docker update --restart=no "$container" >/dev/null
[ "$container" = "$kept" ] || docker rename "$container" "$kept"
# The image forwards no signal to its databases, so waiting longer does not help them.
docker stop -t 5 "$kept" >/dev/null
