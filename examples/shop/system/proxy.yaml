# Toxiproxy in front of the shop.
apiVersion: v1
kind: ConfigMap
metadata: {name: proxy}
data:
  proxies.json: '[{"name": "shop", "listen": "0.0.0.0:8080", "upstream": "shop:8080"}]'
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: proxy}
spec:
  selector: {matchLabels: {app: proxy}}
  template:
    metadata: {labels: {app: proxy}}
    spec:
      containers:
        - name: proxy
          image: localhost/toxiproxy:1
          args: [-host, 0.0.0.0, -config, /config/proxies.json]
          readinessProbe: {tcpSocket: {port: 8474}, periodSeconds: 1}
          volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: proxy}}]
---
apiVersion: v1
kind: Service
metadata: {name: proxy}
spec:
  selector: {app: proxy}
  ports: [{name: shop, port: 8080}, {name: api, port: 8474}]
