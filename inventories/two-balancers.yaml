# The hosts of Kuboard's manual and two load balancers for the address 10.99.16.20. HAProxy distributes the
# connections. If a balancer fails, Keepalived moves the address to the other one.

cluster: kuboard

ssh:
  user: root

hosts:
  etcd1: 10.99.16.11
  etcd2: 10.99.16.12
  etcd3: 10.99.16.13
  questdb: 10.99.16.16
  lb-1: 10.99.16.18
  lb-2: 10.99.16.19
  kuboard-1: 10.99.16.21
  kuboard-2: 10.99.16.22

etcd:
  hosts: [etcd1, etcd2, etcd3]
  version: 3.5.33                     # the manual uses 3.5.6; later releases fix data loss and security problems

questdb:
  host: questdb

kuboard:
  hosts: [kuboard-1, kuboard-2]

load_balancer:
  address: 10.99.16.20                # a free address in the network of the balancers
  hosts: [lb-1, lb-2]
  virtual_router_id: 20               # must be unique among all VRRP routers in this network
