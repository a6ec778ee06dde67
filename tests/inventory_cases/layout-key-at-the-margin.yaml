cluster: kuboard
hosts:
  node-1: 10.0.0.11
etcd:
  version: 3.5.33
tls: all
  hosts: [node-1]
