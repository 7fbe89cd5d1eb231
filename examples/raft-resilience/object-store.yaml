# S3 server for the snapshots. Its data lasts as long as its pod. For your own store, change only the Secret.
apiVersion: v1
kind: Secret
metadata: {name: object-store, namespace: raft-soak}
stringData: {STORE_URL: "http://object-store:7070", ROOT_ACCESS_KEY: example-user, ROOT_SECRET_KEY: example-password}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: object-store, namespace: raft-soak}
spec:
  selector: {matchLabels: {app: object-store}}
  template:
    metadata: {labels: {app: object-store}}
    spec:
      automountServiceAccountToken: false
      containers:
        - name: versitygw
          image: localhost/raft-versitygw:1
          args: [--quiet, posix, /data]
          envFrom: [{secretRef: {name: object-store}}]
          startupProbe: {tcpSocket: {port: 7070}, periodSeconds: 1, failureThreshold: 120}
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: object-store, namespace: raft-soak}
spec: {selector: {app: object-store}, ports: [{port: 7070}]}
