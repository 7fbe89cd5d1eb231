# One etcd, whose probe calls the health check of gRPC.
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
      containers:
        - name: etcd
          image: localhost/leaks-servers:1
          command: [etcd, --data-dir=/tmp/data, "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://shop:2379"]
          ports: [{name: client, containerPort: 2379}, {name: peer, containerPort: 2380}]
          readinessProbe: {grpc: {port: 2379}, periodSeconds: 2, timeoutSeconds: 5}
          resources: {requests: {cpu: 50m}, limits: {memory: 512Mi}}
          securityContext: {runAsUser: 1001}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{name: client, port: 2379}, {name: peer, port: 2380}]
---
apiVersion: v1
kind: Service
metadata: {name: shop-headless}
spec:
  selector: {app: shop}
  clusterIP: None
  publishNotReadyAddresses: true
  ports: [{name: client, port: 2379}, {name: peer, port: 2380}]
