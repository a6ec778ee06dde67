cluster: kuboard
hosts: { a: 10.0.0.1 }
etcd: { hosts: [a] }
kuboard:
  audit: disabled
  hosts: [a]
  env:
    LDAP_BIND_PASSWORD: { env: LDAP_PASSWORD }
