#!/bin/sh
# Installs cloud-init with a local seed. At the next boot it creates the user `ci`, and then waits for the file /run/go.
set -eu
mkdir -p /etc/cloud/cloud.cfg.d /var/lib/cloud/seed/nocloud
# No other source is asked, and no module touches the disks or the network.
cat >/etc/cloud/cloud.cfg.d/99_lab.cfg <<'END'
datasource_list: [ NoCloud ]
network: { config: disabled }
preserve_hostname: true
cloud_init_modules: [users-groups]
cloud_config_modules: [runcmd]
cloud_final_modules: [scripts-user]
END
echo 'cloud-init cloud-init/datasources multiselect NoCloud' | debconf-set-selections
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends cloud-init >/dev/null

echo 'instance-id: lab' >/var/lib/cloud/seed/nocloud/meta-data
cat >/var/lib/cloud/seed/nocloud/user-data <<END
#cloud-config
users:
  - { name: ci, sudo: "ALL=(ALL) NOPASSWD:ALL", ssh_authorized_keys: ["$(cat /root/.ssh/authorized_keys)"] }
runcmd:
  - timeout 600 sh -c 'until [ -e /run/go ]; do sleep 0.5; done'
  - test -e /etc/etcd.env || touch /root/came-first
END
