cluster: kuboard
hosts: { box: 10.99.16.11 }
etcd: { external: { endpoints: ["http://10.99.17.11:2379"] } }
kuboard: { hosts: [box], url: "http://10.99.16.20", audit: disabled }
backup: { encrypt_to: age16mc9ywxyyunsuvz5cs64c47jntfaxhc29mlpaz54usrdtgtv94fsmy9ufe }
