cluster: kuboard
hosts:
  a: 10.99.16.11
  b 10.99.16.12
  c: 10.99.16.13
