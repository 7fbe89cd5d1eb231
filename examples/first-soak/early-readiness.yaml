# nginx that answers 503 for its first ten seconds. Its probe only checks that the port is open.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 2
  minReadySeconds: 10
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
        - name: nginx
          image: localhost/nginx:1
          command:
            - sh
            - -c
            - |
              busybox sed "s|location / {|& if (!-f /tmp/started) { return 503; }|" /etc/nginx/nginx.conf >/tmp/nginx.conf
              (sleep 10; : >/tmp/started) &
              exec nginx -e stderr -c /tmp/nginx.conf
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {tcpSocket: {port: http}, periodSeconds: 2, timeoutSeconds: 5}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          resources: {requests: {cpu: 50m}, limits: {memory: 128Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{name: http, port: 80, targetPort: http}]
