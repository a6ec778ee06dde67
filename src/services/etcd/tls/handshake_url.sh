# Chooses the port on which the member has TLS now, or ends the probe. Arguments: url, peer_url, env_file.
if ! { read_setting "$env_file" ETCD_LISTEN_CLIENT_URLS && [ "$setting" != "${setting#*https:}" ]; }; then
	read_setting "$env_file" ETCD_LISTEN_PEER_URLS && [ "$setting" != "${setting#*https:}" ] || exit 0
	url=$peer_url
fi
