# Web server that finishes its requests before it stops.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 2
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 2, maxUnavailable: 0}}
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
        - name: shop
          image: localhost/busybox:1
          command: [sh, -c]
          args:
            - |
              START_SECONDS=0 ORDER_SECONDS=0
              trap 'exit 0' TERM
              mkdir -p /tmp/www/cgi-bin && cd /tmp/www
              echo shop > index.html
              printf '#!/bin/sh\nsleep %s\nprintf "Content-Type: text/plain\\r\\n\\r\\nordered"\n' $ORDER_SECONDS > cgi-bin/order
              chmod +x cgi-bin/order
              sleep $START_SECONDS
              httpd -f -p 8080 & wait
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{port: 8080}]
