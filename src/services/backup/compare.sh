# Compares the restored data with the description of the backup. Arguments: etcdctl, port, users_prefix, users, clusters.
count() {
	env -i "$etcdctl" --endpoints="http://127.0.0.1:$port" --command-timeout=$((5 * pace))s get --prefix --count-only -w fields "$1" | sed -n 's/^"Count" : //p'
}
restored="$(count "$users_prefix") users and $(count /kind/KubernetesCluster/) clusters"
[ "$restored" = "$users users and $clusters clusters" ] ||
	fail "etcd has $restored, but the backup has $users users and $clusters clusters"
unchanged
