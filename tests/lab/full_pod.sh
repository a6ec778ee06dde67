# shellcheck shell=sh
# Leaves what a static pod of Kuboard leaves after its database became full and the host lost power: an etcd 3.4 with an alarm, and almost
# only old revisions.
set -eu
programs=/srv/old-kuboard/debian/usr/bin
mkdir -p /var/lib/kuboard/etcd-data /etc/kubernetes/manifests
chmod 700 /var/lib/kuboard/etcd-data
"$programs/etcd" --name=kuboard-01 --data-dir=/var/lib/kuboard/etcd-data --initial-cluster-token=tkn \
	--listen-client-urls=http://0.0.0.0:2379 --advertise-client-urls=http://0.0.0.0:2379 --listen-peer-urls=http://0.0.0.0:2380 \
	--initial-advertise-peer-urls=http://0.0.0.0:2380 --initial-cluster=kuboard-01=http://0.0.0.0:2380 --snapshot-count=10000 \
	--quota-backend-bytes=16777216 >/srv/old-kuboard/pod.log 2>&1 &
etcd=$!
export ETCDCTL_API=3
tries=0
until "$programs/etcdctl" endpoint health 2>/dev/null; do
	tries=$((tries + 1))
	[ $tries -lt 100 ] || exit 1
	sleep 0.1
done
for user in admin ana ben; do "$programs/etcdctl" put "/kind/KuboardAuthUser/cluster/GLOBAL/$user" '{}'; done
"$programs/etcdctl" put /kind/KubernetesCluster/cluster/prod/prod '{}'
head -c 1000000 /dev/zero | tr '\0' x >/srv/old-kuboard/large
while "$programs/etcdctl" put /sso/authrequest/1 </srv/old-kuboard/large; do :; done
"$programs/etcdctl" alarm list | grep NOSPACE
kill -9 $etcd
