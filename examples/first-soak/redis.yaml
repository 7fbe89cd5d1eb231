# One Redis with an exporter. Only the exporter speaks HTTP.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop}
spec:
  replicas: 1
  serviceName: shop-headless
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      securityContext: {runAsUser: 999}
      containers:
        - name: metrics
          image: localhost/leaks-servers:1
          command: [redis_exporter]
          ports: [{name: metrics, containerPort: 9121}]
          readinessProbe: {httpGet: {path: /, port: metrics}, periodSeconds: 5, timeoutSeconds: 5}
        - name: redis
          image: localhost/leaks-servers:1
          command: [redis-server, --protected-mode, "no", --dir, /tmp]
          ports: [{name: redis, containerPort: 6379}]
          readinessProbe: {exec: {command: [redis-cli, ping]}, periodSeconds: 5, timeoutSeconds: 5}
          resources: {requests: {cpu: 50m}, limits: {memory: 192Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{name: tcp-redis, port: 6379, targetPort: redis}]
---
apiVersion: v1
kind: Service
metadata: {name: shop-headless}
spec:
  selector: {app: shop}
  clusterIP: None
  publishNotReadyAddresses: true
  ports: [{name: tcp-redis, port: 6379}]
---
apiVersion: v1
kind: Service
metadata: {name: shop-metrics}
spec:
  selector: {app: shop}
  ports: [{name: http, port: 9121}]
