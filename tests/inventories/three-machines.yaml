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
