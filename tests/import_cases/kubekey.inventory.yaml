# A floating address for the Kubernetes API and the console of KubeSphere, made from kubekey.yaml.
#
# 1. Run `kuboard-ha check`: it checks this file and the hosts, and changes nothing.
# 2. Run `kuboard-ha up` before you install the cluster, and give this address to the installer.

cluster: sample

ssh:
  host_keys: strict                     # the default; accept-new accepts hosts that ssh does not know yet

hosts:
  lb1:
    address: 192.168.0.8                # internalAddress
    ssh:
      host: 203.0.113.8                 # address
      user: ubuntu                      # user
      port: 8022                        # port
      password: { env: SSH_PASSWORD_LB1 }  # password
      sudo_password: { env: SSH_PASSWORD_LB1 }  # password
  lb2:
    address: 192.168.0.9                # internalAddress
    ssh:
      user: root                        # the installer's default
      identity_file: "~/.ssh/id_rsa"    # privateKeyPath

load_balancer:
  address: 192.168.0.253                # controlPlaneEndpoint.address
  hosts: [lb1, lb2]                     # the machines outside of Kubernetes
  forward:
    6443: [192.168.0.1, 192.168.0.2, 192.168.0.3]  # the Kubernetes API
    30880: [192.168.0.1, 192.168.0.2, 192.168.0.3, 192.168.0.4]  # the console of KubeSphere
