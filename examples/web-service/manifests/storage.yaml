# PostgreSQL and an object store. Their data lasts as long as their pods.
apiVersion: apps/v1
kind: Deployment
metadata: {name: postgres}
spec:
  selector: {matchLabels: {app: postgres}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      initContainers:
        - name: create
          image: localhost/web-service-postgres:1
          command: [/usr/lib/postgresql/15/bin/initdb, --pgdata=/data/postgres, --username=chunker, --pwfile=/secret/DATABASE_PASSWORD, --encoding=UTF8]
          volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /secret}]
      containers:
        - name: postgres
          image: localhost/web-service-postgres:1
          command: [/usr/lib/postgresql/15/bin/postgres, -D, /data/postgres, -h, "*", -k, /tmp, --hba_file=/config/pg_hba.conf, --jit=off]
          # Without a request, a busy node gives the database almost no CPU time.
          resources: {requests: {cpu: 200m}}
          startupProbe: {tcpSocket: {port: 5432}, periodSeconds: 1, failureThreshold: 120}
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
      volumes:
        - {name: data, emptyDir: {}}
        - {name: secret, secret: {secretName: chunker}}
        - {name: config, configMap: {name: database}}
---
apiVersion: v1
kind: Service
metadata: {name: database}
spec: {selector: {app: postgres}, ports: [{name: postgres, port: 5432}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: database}
data:
  pg_hba.conf: host all all all scram-sha-256
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: object-store}
spec:
  selector: {matchLabels: {app: object-store}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: object-store}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      containers:
        - name: versitygw
          image: localhost/web-service-versitygw:1
          args: [--quiet, posix, /data]
          env:
            - {name: ROOT_ACCESS_KEY, valueFrom: {secretKeyRef: {name: chunker, key: STORE_ACCESS_KEY}}}
            - {name: ROOT_SECRET_KEY, valueFrom: {secretKeyRef: {name: chunker, key: STORE_SECRET_KEY}}}
          startupProbe: {tcpSocket: {port: 7070}, periodSeconds: 1, failureThreshold: 120}
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: object-store}
spec: {selector: {app: object-store}, ports: [{port: 7070}]}
