# The hosts are in a private network behind a bastion. Kuboard has its own domain name and uses HTTPS. Users
# log in with their LDAP accounts. The agents of imported clusters are outside of the network, so they connect
# to public addresses of the replicas.

cluster: kuboard

ssh:
  user: root
  proxy_jump: ops@bastion.example.com # all hosts are reached through one connection to the bastion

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
  url: https://kuboard.example.com    # if it changes, agents need their YAML again
  admin_password: { env: KUBOARD_ADMIN_PASSWORD }
  env:
    KUBOARD_LOGIN_TYPE: ldap
    KUBOARD_ROOT_USER: ops            # the LDAP user who becomes administrator
    LDAP_HOST: ldap.example.com:389
    LDAP_BASE_DN: dc=example,dc=com
    LDAP_BIND_DN: cn=kuboard,dc=example,dc=com
    LDAP_BIND_PASSWORD: { env: LDAP_BIND_PASSWORD }

load_balancer:
  address: 10.99.16.20
  hosts: [lb-1, lb-2]
  virtual_router_id: 20
  tls:
    certificate: example-certificate.pem   # the certificate of the server, then its chain
    key: { file: private/kuboard.key }     # only the balancers get a copy
