# With five etcd members, any two can fail: for example, one is being repaired and another one breaks.
# The members are at two sites, so the timeouts are longer. If all hosts are in one network, remove them.

cluster: kuboard

ssh:
  user: root

hosts:
  etcd1: 10.99.16.11
  etcd2: 10.99.16.12
  etcd3: 10.99.16.13
  etcd4: 10.99.17.14
  etcd5: 10.99.17.15
  questdb: 10.99.16.16
  lb-1: 10.99.16.18
  lb-2: 10.99.16.19
  kuboard-1: 10.99.16.21
  kuboard-2: 10.99.16.22

etcd:
  hosts: [etcd1, etcd2, etcd3, etcd4, etcd5]
  version: 3.5.33
  data_dir: /data/etcd                # a separate disk, because etcd waits for the disk at each write
  heartbeat_interval: 500ms           # about the round-trip time between the sites
  election_timeout: 10s               # at least five heartbeats, at most 50 s
  settings:
    ETCD_QUOTA_BACKEND_BYTES: "8589934592"
    ETCD_SNAPSHOT_COUNT: "50000"

questdb:
  host: questdb
  heap: 2GiB

kuboard:
  hosts: [kuboard-1, kuboard-2]

load_balancer:
  address: 10.99.16.20
  hosts: [lb-1, lb-2]
  virtual_router_id: 20
