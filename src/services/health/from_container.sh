# Exits 0 if the container can connect to a port. Arguments: container, address, port.
process=$(docker inspect --type container --format '{{.State.Pid}}' "$container")
# shellcheck disable=SC2016  # bash fills in its own arguments
timeout 2 nsenter --target "$process" --net bash -c "$opens$soon"'soon opens "$@"' - "$address" "$port" ||
	fail "the container cannot connect to $address:$port"
