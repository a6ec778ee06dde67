cluster: kuboard
hosts: { a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3 }
etcd: { hosts: [a, b, c], version: 3.5.33 }
kuboard: { hosts: [a], audit: disabled, url: "http://kuboard.example.com", http_port: 8080 }
