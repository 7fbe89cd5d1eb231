apiVersion: apps/v1
kind: Deployment
metadata: {name: app}
spec:
  replicas: 2
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec:
      initContainers:
        - {name: wait, image: "@IMAGE@", command: [sh, -c, "until nc -w 2 backend 8080 < /dev/null; do sleep 1; done"]}
      containers:
        - name: app
          image: "@IMAGE@"
          command: [sh, /app/start.sh]
          env: [{name: VARIANT, value: "@VARIANT@"}]
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 5, timeoutSeconds: 2}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          resources: {requests: {cpu: 30m, memory: 32Mi}, limits: {memory: 256Mi}}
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
metadata: {name: backend}
spec:
  replicas: 1
  selector: {matchLabels: {app: backend}}
  template:
    metadata: {labels: {app: backend}}
    spec:
      containers:
        - name: backend
          image: "@IMAGE@"
          command: [sh, /app/start.sh, backend]
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {tcpSocket: {port: http}, periodSeconds: 2}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          resources: {requests: {cpu: 20m}, limits: {memory: 256Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: backend}
spec:
  clusterIP: None
  selector: {app: backend}
  ports: [{name: http, port: 8080, targetPort: http}]
