# Prints which installer has made this host a node of Kubernetes, and how that Kubernetes runs etcd here. It asks no server, so TLS hides
# nothing. A host that was reset still has the programs, and may be reset again.
if [ -d /var/lib/rancher/rke2/agent ]; then
	echo 'node rke2'
elif [ -d /var/lib/rancher/k3s/agent ]; then
	echo 'node k3s'
elif [ -e /etc/kubernetes/kubelet.env ]; then
	echo 'node kubespray'
elif [ -e /etc/kubernetes/kubelet.conf ] && [ -d /usr/local/bin/kube-scripts ]; then
	echo 'node kubekey'
elif [ -e /etc/kubernetes/kubelet.conf ] || command -v kubeadm >/dev/null || command -v kubelet >/dev/null; then
	echo 'node kubeadm'
elif [ -e /etc/kubernetes/kubelet.kubeconfig ] || [ -f /etc/systemd/system/kubelet.service ]; then
	# kubeasz keeps its programs outside of the PATH.
	echo 'node kubeadm'
fi

if [ -e /etc/kubernetes/manifests/etcd.yaml ]; then
	sed -n 's/^[ "-]*--data-dir=\([^" ]*\).*/directory \1/p' /etc/kubernetes/manifests/etcd.yaml
fi
for node_directory in /var/lib/rancher/*/server/db/etcd; do
	[ ! -d "$node_directory/member" ] || echo "directory $node_directory"
done
# KubeKey and kubespray keep the certificates of etcd in the first place, and kubeasz in the second.
if [ -e /etc/systemd/system/etcd.service ] && [ ! -e "$STATE/secrets/etcd-token" ]; then
	! grep -qs -e /etc/ssl/etcd/ssl/ -e /etc/kubernetes/ /etc/etcd.env /etc/systemd/system/etcd.service || echo 'unit etcd.service'
fi
