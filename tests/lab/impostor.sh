# shellcheck shell=sh
# Serves HTTPS on port 6450 with a certificate that has the right address, but is not signed by the cluster's CA. Argument: the address.
set -eu
mkdir -p /srv/impostor && cd /srv/impostor
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout key -out certificate -days 1 \
	-subj /CN=kube-apiserver -addext "subjectAltName=IP:$1"
systemd-run --quiet --collect --unit=impostor openssl s_server -quiet -www -accept 6450 -key "$PWD/key" -cert "$PWD/certificate"
curl -sf --retry 20 --retry-connrefused --retry-delay 1 --cacert certificate -o /dev/null "https://$1:6450/"
