cluster: kuboard
hosts: { a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3 }
etcd: { hosts: [a, b, c], version: 3.5.33 }
kuboard: { hosts: [a, b], audit: disabled, url: "http://kuboard.example.com:10080" }
load_balancer: { address: 10.0.0.20, hosts: [a, b], virtual_router_id: 20 }
