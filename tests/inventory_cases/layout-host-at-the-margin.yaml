cluster: kuboard
hosts:
node-1: 10.0.0.11
  node-2: 10.0.0.12
etcd:
  hosts: [node-1]
