cluster: kuboard
hosts: { box: 10.0.0.1 }
etcd: { hosts: [box] }
kuboard: { hosts: [box], audit: disabled, memory_limit: 2MiB }
