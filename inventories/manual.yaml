# The six hosts of Kuboard's manual for a highly available installation, behind your own load balancer.
#
# kuboard-ha does not manage the balancer at 10.99.16.20: `kuboard-ha plan` prints the configuration it needs.
# The defaults are those of the manual: etcd 3.5.6, QuestDB 6.6.1, ports and directories. Only TLS for etcd
# is added. Passwords, tokens and keys are generated on the hosts, so this file contains none.

cluster: kuboard

ssh:
  user: root                          # everything else comes from ~/.ssh/config and your SSH agent

hosts:
  etcd1: 10.99.16.11
  etcd2: 10.99.16.12
  etcd3: 10.99.16.13
  questdb: 10.99.16.16
  kuboard-1: 10.99.16.21
  kuboard-2: 10.99.16.22

etcd:
  hosts: [etcd1, etcd2, etcd3]        # with three members, any one can fail

questdb:
  host: questdb                       # the audit log

kuboard:
  hosts: [kuboard-1, kuboard-2]

load_balancer:
  address: 10.99.16.20                # your balancer, which forwards port 80 to both replicas
