# Creates the Docker network of the replica. Arguments: network, bridge, subnet, gateway.
if gateways=$(docker network inspect -f '{{range .IPAM.Config}}{{.Gateway}}{{end}}' "$network" 2>/dev/null); then
	[ "$gateways" = "$gateway" ] ||
		fail "the Docker network $network exists with the address $gateways instead of $gateway. Remove it: docker network rm $network"
else
	# The daemon's MTU applies only to its default bridge.
	mtu=$(docker network inspect -f '{{index .Options "com.docker.network.driver.mtu"}}' bridge 2>/dev/null) || mtu=
	docker network create --subnet "$subnet" --gateway "$gateway" --opt "com.docker.network.bridge.name=$bridge" \
		${mtu:+--opt "com.docker.network.driver.mtu=$mtu"} "$network" >/dev/null
fi
