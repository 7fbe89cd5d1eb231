# Prometheus, Alertmanager and Jaeger.
apiVersion: apps/v1
kind: Deployment
metadata: {name: prometheus}
spec:
  selector: {matchLabels: {app: prometheus}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: prometheus}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      containers:
        - name: prometheus
          image: localhost/web-service-prometheus:1
          args: [--config.file=/config/prometheus.yml, --storage.tsdb.path=/data]
          startupProbe: {httpGet: {path: /-/ready, port: 9090}, periodSeconds: 1, failureThreshold: 120}
          volumeMounts: [{name: config, mountPath: /config}, {name: data, mountPath: /data}]
      volumes: [{name: config, configMap: {name: monitoring}}, {name: data, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: prometheus}
spec: {selector: {app: prometheus}, ports: [{port: 9090}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: alertmanager}
spec:
  selector: {matchLabels: {app: alertmanager}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: alertmanager}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      containers:
        - name: alertmanager
          image: localhost/web-service-alertmanager:1
          args: [--config.file=/config/alertmanager.yml, --storage.path=/tmp, --cluster.listen-address=]
          startupProbe: {httpGet: {path: /-/ready, port: 9093}, periodSeconds: 1, failureThreshold: 120}
          volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: monitoring}}]
---
apiVersion: v1
kind: Service
metadata: {name: alertmanager}
spec: {selector: {app: alertmanager}, ports: [{port: 9093}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: jaeger}
spec:
  selector: {matchLabels: {app: jaeger}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: jaeger}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      containers:
        - name: jaeger
          image: localhost/web-service-jaeger:1
          args: ["--collector.zipkin.host-port=:9411", --memory.max-traces=20000]
          startupProbe: {tcpSocket: {port: 16686}, periodSeconds: 1, failureThreshold: 120}
---
apiVersion: v1
kind: Service
metadata: {name: jaeger}
spec: {selector: {app: jaeger}, ports: [{name: query, port: 16686}, {name: zipkin, port: 9411}]}
