cluster: kuboard
hosts:
  a: 10.99.16.11
ssh:
  identity_file: "C:\Users\ops\key"
