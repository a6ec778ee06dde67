cluster: kuboard
ssh:
  user: ops
  identity_file: ~/.ssh/id_ed25519
  host_keys: accept-new
  sudo_password: { env: SUDO_PASSWORD }
hosts:
  etcd1: 10.99.16.11
  etcd2: 10.99.16.12
  etcd3: 10.99.16.13
  questdb: 10.99.16.16
  kuboard-1: 10.99.16.21
  kuboard-2:
    address: 10.99.16.22
    ssh: { user: deploy, port: 2222 }
etcd:
  version: 3.5.33
  hosts: [etcd1, etcd2, etcd3]
questdb:
  host: questdb
kuboard:
  hosts: [kuboard-1, kuboard-2]
load_balancer:
  address: 10.99.16.20
