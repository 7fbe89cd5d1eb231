# Three NATS servers. The probes use the port for monitoring, which only the Service of the peers has.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop}
spec:
  replicas: 3
  serviceName: shop-headless
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
        - name: nats
          image: localhost/leaks-servers:1
          command: [nats-server, --http_port=8222, --cluster_name=shop, "--cluster=nats://0.0.0.0:6222", "--routes=nats://shop-0.shop-headless:6222,nats://shop-1.shop-headless:6222,nats://shop-2.shop-headless:6222"]
          ports: [{name: nats, containerPort: 4222}, {name: cluster, containerPort: 6222}, {name: monitor, containerPort: 8222}]
          readinessProbe: {httpGet: {path: /healthz, port: monitor}, periodSeconds: 2, timeoutSeconds: 5}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          resources: {requests: {cpu: 50m}, limits: {memory: 128Mi}}
          securityContext: {runAsUser: 1000}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{name: nats, port: 4222, targetPort: nats}]
---
apiVersion: v1
kind: Service
metadata: {name: shop-headless}
spec:
  selector: {app: shop}
  clusterIP: None
  publishNotReadyAddresses: true
  ports: [{name: nats, port: 4222}, {name: cluster, port: 6222}, {name: monitor, port: 8222}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: shop}}}
