# A floating address for the Kubernetes API, made from other-masters.ini.
#
# 1. Change every line marked CHANGE.
# 2. Run `kuboard-ha check`: it checks this file and the hosts, and changes nothing.
# 3. Run `kuboard-ha up` before you install the cluster, and give this address to the installer.

cluster: kubernetes

ssh:
  # user: root                          # other-masters.ini sets no user, so ssh decides
  host_keys: strict                     # the default; accept-new accepts hosts that ssh does not know yet

hosts:
  m1: 10.4.0.1                          # ansible_host
  m2: 10.4.0.2                          # ansible_host
  m3: 10.4.0.3                          # ansible_host

load_balancer:
  address: CHANGE                       # CHANGE to a free IP address in the network of these hosts
  hosts: [m1, m2, m3]                   # they hold the address themselves. CHANGE if these groups are not the control plane: other-masters
  forward:
    6443: [m1, m2, m3]                  # the Kubernetes API
