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
  version: 3.5.33
  download:
    url: downloads/etcd-v{version}-linux-{arch}.tar.gz
questdb:
  host: questdb
  flavour: rt
  download:
    url: downloads/questdb-{version}-rt-linux-{arch}.tar.gz
    sha256:
      amd64: 5a1c1e2f3b4d5c6a7f8e9d0c1b2a39485766758493a2b1c0d9e8f7061524334f
kuboard:
  hosts: [kuboard-1, kuboard-2]
  image: eipwork/kuboard:v3.5.2.9
  image_archive:
    url: downloads/kuboard-{version}.tar
    sha256:
      amd64: 0f1e2d3c4b5a69788796a5b4c3d2e1f00f1e2d3c4b5a69788796a5b4c3d2e1f0
  docker: present
load_balancer:
  address: 10.99.16.20
  hosts: [lb-1, lb-2]
  virtual_router_id: 20
  packages: present
transfer: push
