cluster: "kuboard"s
hosts:
  a: 10.99.16.11
