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
        - {name: wait, image: "@IMAGE@", command: [sh, -c, "until echo QUIT | nc -w 2 redis 6379; do sleep 1; done"]}
      containers:
        - name: app
          image: "@IMAGE@"
          command: [python, -m, celery, --app, tasks, worker, --pool, threads, --concurrency, "16"]
          env: [{name: VARIANT, value: "@VARIANT@"}]
          resources: {requests: {cpu: 30m, memory: 64Mi}, limits: {memory: 256Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  replicas: 1
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      initContainers:
        - {name: wait, image: "@IMAGE@", command: [sh, -c, "until echo QUIT | nc -w 2 redis 6379; do sleep 1; done"]}
      containers:
        - name: api
          image: "@IMAGE@"
          command: [python, api.py]
          env: [{name: VARIANT, value: "@VARIANT@"}]
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 5, timeoutSeconds: 2}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          resources: {requests: {cpu: 30m, memory: 64Mi}, limits: {memory: 256Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: api}
spec:
  selector: {app: api}
  ports: [{name: http, port: 80, targetPort: http}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: redis}
spec:
  replicas: 1
  selector: {matchLabels: {app: redis}}
  template:
    metadata: {labels: {app: redis}}
    spec:
      containers:
        - name: redis
          image: "localhost/redis-server:1"
          command: [redis-server, --save, "", --protected-mode, "no"]
          ports: [{name: redis, containerPort: 6379}]
          readinessProbe: {tcpSocket: {port: redis}, periodSeconds: 2}
          resources: {requests: {cpu: 30m}, limits: {memory: 256Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: redis}
spec:
  selector: {app: redis}
  ports: [{name: redis, port: 6379, targetPort: redis}]
