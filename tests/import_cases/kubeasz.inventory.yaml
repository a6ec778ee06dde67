# A floating address for the Kubernetes API, made from kubeasz.ini.
#
# 1. Run `kuboard-ha check`: it checks this file and the hosts, and changes nothing.
# 2. Run `kuboard-ha up` before you install the cluster, and give this address to the installer.

cluster: kubernetes

ssh:
  # user: root                          # kubeasz.ini sets no user, so ssh decides
  host_keys: strict                     # the default; accept-new accepts hosts that ssh does not know yet

# The hosts outside of Kubernetes in these groups are left out: chrony, harbor.
hosts:
  192.168.0.8: 192.168.0.8              # the name
  192.168.0.9: 192.168.0.9              # the name

load_balancer:
  address: 192.168.0.100                # EX_APISERVER_VIP; kubeasz's own Keepalived must not hold it too
  hosts: [192.168.0.8, 192.168.0.9]     # the group ex-lb
  forward:
    8443: [192.168.0.1:6443, 192.168.0.2:6443]  # the Kubernetes API
