# A floating address for the Kubernetes API, made from kubekey-another-port.yaml.
#
# 1. Change every line marked CHANGE.
# 2. Run `kuboard-ha check`: it checks this file and the hosts, and changes nothing.
# 3. Run `kuboard-ha up` before you install the cluster, and give this address to the installer.

cluster: kubernetes

ssh:
  user: root                            # the installer's default
  identity_file: "~/.ssh/id_rsa"        # privateKeyPath

hosts:
  node-1: 192.168.0.1                   # address
  node-2: 192.168.0.2                   # address

load_balancer:
  address: CHANGE                       # CHANGE to a free IP address in the network of these hosts. 192.168.0.1 belongs to Node_1
  hosts: [node-1, node-2]               # they hold the address themselves
  forward:
    8443: [node-1:6443, node-2:6443]    # the Kubernetes API
