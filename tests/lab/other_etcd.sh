# shellcheck shell=sh
# Replaces the member with an etcd of its own, as a Kubernetes installer does: the same unit, but another directory and port.
set -eu
systemctl stop etcd
mkdir -p /srv/other-etcd
cp -L /opt/kuboard-ha/etcd/current/etcd /srv/other-etcd/
printf '%s\n' ETCD_DATA_DIR=/srv/other-etcd/data ETCD_LISTEN_PEER_URLS=http://127.0.0.1:12380 \
	ETCD_LISTEN_CLIENT_URLS=unix://other:0 ETCD_ADVERTISE_CLIENT_URLS=unix://other:0 >/etc/etcd.env
printf '%s\n' '[Service]' Type=notify EnvironmentFile=/etc/etcd.env WorkingDirectory=/srv/other-etcd ExecStart=/srv/other-etcd/etcd \
	>/etc/systemd/system/etcd.service
systemctl daemon-reload
systemctl start etcd
