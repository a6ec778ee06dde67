# Restarts the replica on this host. Arguments: container.
docker stop -t 1 "$container" >/dev/null
container_start "$container"
