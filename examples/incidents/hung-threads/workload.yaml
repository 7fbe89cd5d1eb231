apiVersion: apps/v1
kind: Deployment
metadata: {name: app}
spec:
  replicas: 2
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec:
      containers:
        - name: app
          image: "@IMAGE@"
          command: [python, -m, gunicorn, --threads, "16", --bind, ":8080", "main:application"]
          env:
            - {name: HOME, value: "/tmp"}
            - {name: DATABASE_URL, value: "postgresql+psycopg://app@db:5432/postgres@SETTING@"}
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 5, timeoutSeconds: 2}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: 512Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: app}
spec:
  selector: {app: app}
  ports: [{name: http, port: 80, targetPort: http}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  replicas: 1
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
        - name: db
          image: "localhost/postgresql:1"
          command: ["sh", "-c", "initdb -A trust -E UTF8 --no-sync -D /tmp/d && echo 'host all all all trust' >> /tmp/d/pg_hba.conf && exec postgres -D /tmp/d -h 0.0.0.0 -k /tmp"]
          ports: [{name: postgres, containerPort: 5432}]
          readinessProbe: {tcpSocket: {port: postgres}, periodSeconds: 3, timeoutSeconds: 2}
          resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: 512Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  selector: {app: db}
  ports: [{name: postgres, port: 5432, targetPort: postgres}]
