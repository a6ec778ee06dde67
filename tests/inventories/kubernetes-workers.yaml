cluster: kubernetes
ssh: { user: root }
hosts:
  master-1: 192.168.0.1
  master-2: 192.168.0.2
  master-3: 192.168.0.3
  node-1: 192.168.0.4
  node-2: 192.168.0.5
load_balancer:
  address: 127.0.0.1
  hosts: [node-1, node-2]
  forward: { 6443: [master-1, master-2, master-3] }
