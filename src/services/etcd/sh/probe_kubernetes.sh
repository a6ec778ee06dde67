# Prints the answer to a request for any key below /registry/, where Kubernetes has its objects. Only an etcd that kuboard-ha has not set up
# is asked. Arguments: port, request.
[ -e /etc/etcd.env ] && [ -z "$(recorded 'etcd cluster-id')" ] || exit 0
http_post 127.0.0.1 "$port" /v3/kv/range "$request"
