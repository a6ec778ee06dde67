cluster: kuboard
ssh:
  user: root
hosts:
  server: 10.99.16.41
etcd:
  version: 3.5.33
  hosts: [server]
questdb:
  host: server
kuboard:
  hosts: [server]
