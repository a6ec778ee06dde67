cluster: kuboard
hosts: { a: 10.99.16.11, b: 10.99.16.12 }
etcd: { hosts: [a] }
kuboard: { hosts: [a, b], audit: disabled }
load_balancer:
  address: 10.99.16.20
  hosts: [a, b]
  tls: true
