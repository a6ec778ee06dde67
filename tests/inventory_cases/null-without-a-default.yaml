cluster: null
ssh:
  user:
  proxy_jmp: null
  port: ~
hosts: { a: 10.0.0.1, b: null }
etcd: { hosts: [a] }
