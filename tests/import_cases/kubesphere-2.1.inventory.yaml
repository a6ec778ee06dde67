# A floating address for the Kubernetes API, made from kubesphere-2.1.ini.
#
# 1. Change every line marked CHANGE.
# 2. Run `kuboard-ha check`: it checks this file and the hosts, and changes nothing.
# 3. Run `kuboard-ha up` before you install the cluster, and give this address to the installer.

cluster: kubernetes

ssh:
  # user: root                          # kubesphere-2.1.ini sets no user, so ssh decides
  password: { env: SSH_PASSWORD }       # ansible_ssh_pass

hosts:
  master1: 192.168.0.1                  # ip. CHANGE if this host needs a different login: the installer runs there without SSH
  master2: 192.168.0.2                  # ip
  master3: 192.168.0.3                  # ip

load_balancer:
  address: CHANGE                       # CHANGE to a free IP address in the network of these hosts
  hosts: [master1, master2, master3]    # they hold the address themselves
  forward:
    6443: [master1, master2, master3]   # the Kubernetes API
