cluster: kuboard
hosts:
  a: 10.99.16.11
etcd
  hosts: [a]
