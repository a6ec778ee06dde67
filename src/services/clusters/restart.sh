# Restarts the replica on this host. Arguments: container.
docker stop -t 20 "$container" >/dev/null
container_start "$container"
