# Proxy in front of the database, which adds latency without helpers on nodes.
apiVersion: apps/v1
kind: Deployment
metadata: {name: toxiproxy}
spec:
  selector: {matchLabels: {app: toxiproxy}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: toxiproxy}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      containers:
        - name: toxiproxy
          image: localhost/toxiproxy:1
          args: [-host, 0.0.0.0, -config, /config/proxies.json]
          startupProbe: {tcpSocket: {port: 8474}, periodSeconds: 1, failureThreshold: 120}
          volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: toxiproxy}}]
---
# This Service replaces that of the example web-service.
apiVersion: v1
kind: Service
metadata: {name: database}
spec: {selector: {app: toxiproxy}, ports: [{name: postgres, port: 5432}, {name: toxiproxy, port: 8474}]}
---
apiVersion: v1
kind: Service
metadata: {name: postgres}
spec: {selector: {app: postgres}, ports: [{port: 5432}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: toxiproxy}
data:
  proxies.json: '[{"name": "postgres", "listen": "0.0.0.0:5432", "upstream": "postgres:5432", "enabled": true}]'
