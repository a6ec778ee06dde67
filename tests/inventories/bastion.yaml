cluster: kuboard
ssh:
  user: root
  proxy_jump: ops@bastion.example.com
hosts:
  etcd1: 10.99.16.11
  etcd2: 10.99.16.12
  etcd3: 10.99.16.13
  questdb: 10.99.16.16
  lb-1: { address: 10.99.16.18, interface: ens192 }
  lb-2: { address: 10.99.16.19, interface: ens192 }
  kuboard-1: { address: 10.99.16.21, agent_address: 203.0.113.21 }
  kuboard-2: { address: 10.99.16.22, agent_address: 203.0.113.22 }
etcd:
  hosts: [etcd1, etcd2, etcd3]
  version: 3.5.33
questdb:
  host: questdb
kuboard:
  hosts: [kuboard-1, kuboard-2]
  url: https://kuboard.example.com
  admin_password: { env: KUBOARD_ADMIN_PASSWORD }
  env:
    KUBOARD_LOGIN_TYPE: ldap
    KUBOARD_ROOT_USER: ops
    LDAP_HOST: ldap.example.com:389
    LDAP_BASE_DN: dc=example,dc=com
    LDAP_BIND_DN: cn=kuboard,dc=example,dc=com
    LDAP_BIND_PASSWORD: { env: LDAP_BIND_PASSWORD }
load_balancer:
  address: 10.99.16.20
  hosts: [lb-1, lb-2]
  virtual_router_id: 20
  tls:
    certificate: example-certificate.pem
    key: { file: private/kuboard.key }
