# One PostgreSQL.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop}
spec:
  replicas: 1
  serviceName: shop-hl
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 10
      containers:
        - name: postgresql
          image: localhost/web-service-postgres:1
          command: [sh, -c, "export PATH=$PATH:/usr/lib/postgresql/15/bin; initdb -D /tmp/data -A trust --no-sync && exec postgres -D /tmp/data -h '*' -k /tmp"]
          ports: [{name: tcp-postgresql, containerPort: 5432}]
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 2, timeoutSeconds: 5}
          resources: {requests: {cpu: 50m}, limits: {memory: 512Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{name: tcp-postgresql, port: 5432}]
---
apiVersion: v1
kind: Service
metadata: {name: shop-hl}
spec:
  selector: {app: shop}
  clusterIP: None
  publishNotReadyAddresses: true
  ports: [{name: tcp-postgresql, port: 5432}]
