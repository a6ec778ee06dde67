# A static pod with the data directory of kuboard-spray, and a secret among its variables.
apiVersion: v1
kind: Pod
metadata:
  name: dashboard
spec:
  volumes:
  - name: clusters
    hostPath:
      path: /srv/clusters.yaml
  - hostPath:
      path: "/var/lib/kuboard"
    name: storage
  containers:
    - env:
        - value: pod-poison
          name: LDAP_BIND_PASSWORD
        - name: LDAP_BIND_DN
          value: 'cn=kuboard' # read-only
        - name: KUBOARD_ENDPOINT
          value: "http://kuboard.example.com:8080"
      name: server
      image: 'eipwork/kuboard:v3.5.2.3'
      ports:
        - hostPort: 8080
          containerPort: 80
        - containerPort: 10081
          hostPort: 10081
          protocol: UDP
      volumeMounts:
        - name: storage
          mountPath: /data
        - mountPath: /init-etcd-scripts/import-cluster-once.yaml
          name: clusters
