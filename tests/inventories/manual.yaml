# The cluster of Kuboard's manual, which has no TLS. six-hosts.yaml is the same with TLS.
cluster: kuboard
ssh:
  user: root
hosts:
  etcd1: 10.99.16.11
  etcd2: 10.99.16.12
  etcd3: 10.99.16.13
  questdb: 10.99.16.16
  kuboard-1: 10.99.16.21
  kuboard-2: 10.99.16.22
etcd:
  hosts: [etcd1, etcd2, etcd3]
  tls: none
questdb:
  host: questdb
kuboard:
  hosts: [kuboard-1, kuboard-2]
load_balancer:
  address: 10.99.16.20
