# Prints `NAME CONTENT` for the name of the last record, the inventory, and those of $names that this host has. The content is in Base64.
# Arguments: names, certificate, proxy_ca, proxy_client (paths), etcdctl, port.
show() { printf '%s %s\n' "$1" "$(base64 -w 0)"; }
show_file() { [ -f "$2" ] && show "$1" <"$2"; }

# show_chain NAME FILE KEY : prints what follows the private key in a file of HAProxy.
show_chain() {
	[ -f "$2" ] && [ -f "$STATE/secrets/$3" ] || return 0
	tail -c "+$(($(wc -c <"$STATE/secrets/$3") + 2))" "$2" | show "$1"
}

for record in "$STATE"/history/[0-9]*.json; do :; done
[ ! -e "$record" ] || printf '%s' "${record##*/}" | show record
show_file inventory.yaml "$STATE/inventory.yaml"

for name in $names; do
	case $name in
	certificate.pem) show_file "$name" "$STATE/$name" || show_chain "$name" "$certificate" tls-key ;;
	etcd-ca.pem) show_file "$name" "$proxy_ca" ;;
	etcd-client.pem) show_chain "$name" "$proxy_client" etcd-client-key ;;
	kubeconfig.*)
		env -i "$etcdctl" --endpoints="http://127.0.0.1:$port" --command-timeout=2s get --consistency=s --print-value-only \
			"/kind/KubernetesCluster/cluster/${name#*.}/${name#*.}" 2>/dev/null | show "$name"
		;;
	*) show_file "$name" "$STATE/secrets/$name" || show_file "$name" "$STATE/secrets/copy.$name" ;;
	esac
done
exit 0
