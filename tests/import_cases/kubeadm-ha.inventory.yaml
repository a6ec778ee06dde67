# A floating address for the Kubernetes API, made from kubeadm-ha.ini.
#
# 1. Run `kuboard-ha check`: it checks this file and the hosts, and changes nothing.
# 2. Run `kuboard-ha up` before you install the cluster, and give this address to the installer.

cluster: kubernetes

ssh:
  # user: root                          # kubeadm-ha.ini sets no user, so ssh decides
  host_keys: strict                     # the default; accept-new accepts hosts that ssh does not know yet

hosts:
  10.4.0.8: 10.4.0.8                    # the name
  10.4.0.9: 10.4.0.9                    # the name

load_balancer:
  address: 10.4.0.100                   # lb_kube_apiserver_ip
  hosts: [10.4.0.8, 10.4.0.9]           # the group lb
  forward:
    9443: [10.4.0.1:6443, 10.4.0.2:6443]  # the Kubernetes API
