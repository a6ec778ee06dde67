cluster: kuboard
hosts:
  etcd1: 10.99.16.11
  etcd2: 10.99.16.12
  etcd3: 10.99.16.13
  questdb: 10.99.16.16
  kuboard-1: 10.99.16.21
  kuboard-2: 10.99.16.22
etcd:
  hosts: [etcd1, etcd2, etcd3]
  tls: all
questdb:
  host: questdb
kuboard:
  hosts: [kuboard-1, kuboard-2]
  env:
    KUBOARD_LOGIN_TYPE: ldap
    KUBOARD_ROOT_USER: ops
    LDAP_HOST: ldap.example.com:389
    LDAP_BIND_DN: cn=admin,dc=example,dc=com
    LDAP_BIND_PASSWORD: { env: LDAP_PW }
    LDAP_BASE_DN: dc=example,dc=com
    LDAP_FILTER: (objectClass=posixAccount)
    LDAP_ID_ATTRIBUTE: uid
    LDAP_USER_NAME_ATTRIBUTE: uid
    LDAP_EMAIL_ATTRIBUTE: mail
    LDAP_DISPLAY_NAME_ATTRIBUTE: cn
    LDAP_GROUP_SEARCH_BASE_DN: dc=example,dc=com
    LDAP_GROUP_SEARCH_FILTER: (objectClass=posixGroup)
    LDAP_USER_MACHER_USER_ATTRIBUTE: gidNumber
    LDAP_USER_MACHER_GROUP_ATTRIBUTE: gidNumber
    LDAP_GROUP_NAME_ATTRIBUTE: cn
load_balancer:
  address: 10.99.16.20
