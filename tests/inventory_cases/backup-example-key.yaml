cluster: kuboard
hosts: { box: 10.99.16.11 }
etcd: { external: { endpoints: ["http://10.99.17.11:2379"] } }
kuboard: { hosts: [box], url: "http://10.99.16.20", audit: disabled }
backup: { encrypt_to: age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p }
