# Three hosts run everything: each has an etcd member, a replica and a balancer. One also has the audit log.
#
# Kuboard and HAProxy both use port 80: Kuboard on the host's own address, HAProxy on the floating address. Any
# one host can fail. Without the host of QuestDB, running replicas keep working, but the audit log pauses.

cluster: kuboard

ssh:
  user: root

hosts:
  node-1: 10.99.16.31
  node-2: 10.99.16.32
  node-3: 10.99.16.33

etcd:
  version: 3.5.33
  hosts: [node-1, node-2, node-3]

questdb:
  host: node-1

kuboard:
  hosts: [node-1, node-2, node-3]

load_balancer:
  address: 10.99.16.30
  hosts: [node-1, node-2, node-3]
