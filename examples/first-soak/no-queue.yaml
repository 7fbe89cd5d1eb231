# A worker whose queue has no pod. It keeps running, and logs an error every few seconds.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 1
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
        - name: worker
          image: localhost/leaks-servers:1
          command: [sh, -c, 'trap exit TERM; while :; do redis-cli -h "$REDIS_HOST" blpop mails 3 || sleep 3; done']
          env: [{name: REDIS_HOST, value: queue}]
          resources: {limits: {memory: 64Mi}}
          securityContext: {runAsUser: 999}
---
apiVersion: v1
kind: Service
metadata: {name: queue}
spec:
  selector: {app: queue}
  ports: [{name: redis, port: 6379}]
