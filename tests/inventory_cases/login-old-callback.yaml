cluster: kuboard
hosts: { a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3 }
etcd: { hosts: [a, b, c], version: 3.5.33 }
kuboard:
  hosts: [a]
  audit: disabled
  env:
    KUBOARD_LOGIN_TYPE: github
    KUBOARD_ROOT_USER: ana
    GITHUB_CLIENT_ID: abc
    GITHUB_CLIENT_SECRET: { env: GITHUB }
    SSO_REDIRECT_URI: http://10.0.0.5/sso/callback
