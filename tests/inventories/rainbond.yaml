cluster: rainbond
ssh: { user: root }
hosts:
  node-1: 192.168.0.10
  node-2: 192.168.0.11
  node-3: 192.168.0.12
load_balancer:
  address: 192.168.0.20
  hosts: [node-1, node-2, node-3]
  forward:
    80,443,6060,7070,8443: [node-1, node-2, node-3]
