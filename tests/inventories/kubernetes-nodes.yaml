cluster: kuboard
ssh: { user: root }
hosts:
  node-1: 10.99.16.31
  node-2: 10.99.16.32
  node-3: 10.99.16.33
etcd:
  version: 3.5.33
  hosts: [node-1, node-2, node-3]
  data_dir: /var/lib/kuboard-etcd
  client_port: 12379
  peer_port: 12380
questdb:
  host: node-3
kuboard:
  hosts: [node-1, node-2, node-3]
  http_port: 18080
load_balancer:
  address: 10.99.16.30
  port: 18080
  hosts: [node-1, node-2, node-3]
  virtual_router_id: 30
