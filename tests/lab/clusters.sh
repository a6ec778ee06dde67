# shellcheck shell=sh
# Runs a Kubernetes of two apiservers on ports 6443 and 6444, and writes a kubeconfig with a client certificate. Arguments: the host's
# address, the mirror's address.
set -eu
address=$1
mirror=$2
mkdir -p /srv/kubernetes && cd /srv/kubernetes
for program in kube-apiserver kube-controllers; do curl -sSf "http://$mirror/$program.tar.gz" | tar -xz; done
curl -sSf "http://$mirror/etcd-v3.5.6-linux-$(dpkg --print-architecture).tar.gz" | tar -xz --strip-components=1

sign() { # NAME SUBJECT USAGE DAYS
	openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout "$1.key" -out "$1.csr" -subj "$2"
	printf 'subjectAltName=IP:%s,DNS:lb.kubesphere.local\nextendedKeyUsage=%s\n' "$address" "$3" >"$1.ext"
	openssl x509 -req -in "$1.csr" -CA ca.crt -CAkey ca.key -CAcreateserial -days "$4" -extfile "$1.ext" -out "$1.crt"
}
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout ca.key -out ca.crt -days 30 -subj /CN=kubernetes
openssl genrsa -out accounts.key 2048
openssl rsa -in accounts.key -pubout -out accounts.pub
sign server /CN=kube-apiserver serverAuth 30
sign admin /O=system:masters/CN=kubernetes-admin clientAuth 60

kubeconfig() { # PORT
	cat <<YAML
apiVersion: v1
kind: Config
current-context: admin@kubernetes
contexts: [{ name: admin@kubernetes, context: { cluster: kubernetes, user: admin } }]
clusters:
- name: kubernetes
  cluster:
    certificate-authority-data: $(base64 -w 0 ca.crt)
    server: https://$address:$1
users:
- name: admin
  user:
    client-certificate-data: $(base64 -w 0 admin.crt)
    client-key-data: $(base64 -w 0 admin.key)
YAML
}
kubeconfig 6443 >admin.conf

systemd-run --quiet --unit=kubernetes-etcd "$PWD/etcd" --data-dir "$PWD/data"
for port in 6443 6444; do
	systemd-run --quiet --collect --unit="kube-apiserver-$port" "$PWD/kube-apiserver" --etcd-servers=http://127.0.0.1:2379 \
		--secure-port="$port" --insecure-port=0 --tls-cert-file="$PWD/server.crt" --tls-private-key-file="$PWD/server.key" --client-ca-file="$PWD/ca.crt" \
		--service-account-key-file="$PWD/accounts.pub" --service-cluster-ip-range=10.96.0.0/16 --authorization-mode=RBAC \
		--disable-admission-plugins=ServiceAccount
done
until curl -sf --cacert ca.crt "https://$address:6443/readyz" && curl -sf --cacert ca.crt "https://$address:6444/readyz"; do sleep 0.2; done
systemd-run --quiet --unit=kube-controllers "$PWD/kube-controllers" --kubeconfig "$PWD/admin.conf" \
	--service-account-private-key-file "$PWD/accounts.key" --root-ca-file "$PWD/ca.crt"
