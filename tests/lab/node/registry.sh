#!/bin/sh
# Starts a registry on this address without TLS (ports 80 and 5000), with an expired certificate (5001), with one for another name (5002),
# and with a good one (5003). Its CA is /root/registry/ca.crt.
set -eu
address=$1
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends docker-registry openssl >/dev/null
systemctl disable -q --now docker-registry
ip address add "$address/24" dev eth0
mkdir /root/registry && cd /root/registry
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout ca.key -out ca.crt
openssl req -newkey rsa:2048 -nodes -subj /CN=registry -keyout key -out request

# serve ADDRESS PORT [DAYS NAME]
serve() {
	tls=
	if [ $# -gt 2 ]; then
		echo "subjectAltName=$4" >names
		openssl x509 -req -in request -CA ca.crt -CAkey ca.key -days "$3" -extfile names -out "$2.crt"
		tls=", tls: { certificate: $PWD/$2.crt, key: $PWD/key }"
	fi
	echo "{ version: 0.1, storage: { filesystem: { rootdirectory: $PWD/data } }, http: { addr: '$1:$2'$tls } }" >"$2.yml"
	systemd-run -q docker-registry serve "$PWD/$2.yml"
	timeout 60 bash -c "until : >/dev/tcp/$1/$2; do sleep 0.1; done" 2>/dev/null
}
serve "$address" 80
serve "$address" 5000
serve "$address" 5001 -1 "IP:$address"
serve "$address" 5002 1 DNS:other.invalid
serve "$address" 5003 1 "IP:$address"
serve 127.0.0.1 5004
docker tag eipwork/kuboard:v3.5.2.9 127.0.0.1:5004/kuboard:v3.5.2.9
docker push -q 127.0.0.1:5004/kuboard:v3.5.2.9
