# A shop whose versions since 1.8 are slow, and whose orders fail now and then. `cargo xtask example nights` builds its images.
apiVersion: v1
kind: Namespace
metadata: {name: nights}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop, namespace: nights}
spec:
  selector: {matchLabels: {app: shop}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: shop
          image: localhost/shop:1.7
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
