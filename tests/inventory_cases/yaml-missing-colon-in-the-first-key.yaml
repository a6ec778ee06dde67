cluster: kuboard
hosts:
  a 10.99.16.11
  b: 10.99.16.12
