cluster: kuboard
hosts:
  etcd1: 10.99.16.11
  etcd2: 10.99.16.12
  etcd3: 10.99.16.13
  questdb: 10.99.16.16
  kuboard-1: 10.99.16.21
  kuboard-2: 10.99.16.22
etcd:
  hosts: [etcd1, etcd2, etcd3]
  tls: all
questdb:
  host: questdb
  flavour: rt
  download:
    sha256: { amd64: 6cd63913dc73dce3b1b6f4588c9499eacbbe8af4349f8e1ac38001de66efd496 }
kuboard:
  hosts: [kuboard-1, kuboard-2]
load_balancer:
  address: 10.99.16.20
