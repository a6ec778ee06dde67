cluster: kuboard
ssh:
  user: root
hosts:
  node-1: 10.99.16.31
  node-2: 10.99.16.32
etcd:
  external:
    endpoints: [https://10.99.16.11:2379, https://10.99.16.12:2379, https://10.99.16.13:2379]
    tls:
      ca: example-certificate.pem
      certificate: example-certificate.pem
      key: { file: private/etcd-client.key }
questdb:
  host: node-1
kuboard:
  hosts: [node-1, node-2]
load_balancer:
  address: 10.99.16.30
  hosts: [node-1, node-2]
