cluster: kuboard
hosts: { a: 10.0.0.1 }
etcd: { hosts: [a] }
kuboard: { hosts: [a], audit: disabled }
accept: [kuboard.image-unpinned, etcd.single-membr, no such code]
