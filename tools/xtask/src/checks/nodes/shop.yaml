# nginx that logs the path of each request, and loses none when a pod is replaced.
apiVersion: v1
kind: ConfigMap
metadata: {name: shop}
data:
  nginx.conf: |
    daemon off;
    pid /tmp/nginx.pid;
    events {}
    http {
        log_format path $uri;
        access_log /dev/stdout path;
        client_body_temp_path /tmp/body;
        fastcgi_temp_path /tmp/fastcgi;
        proxy_temp_path /tmp/proxy;
        scgi_temp_path /tmp/scgi;
        uwsgi_temp_path /tmp/uwsgi;
        server {
            listen 8080;
            location / { return 200 "ok\n"; }
        }
    }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: $REPLICAS
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$NODES]}]}]
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {app: shop}}
      containers:
        - name: nginx
          image: localhost/nginx:1
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /, port: http}, periodSeconds: 2}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          resources: {requests: {cpu: 20m}, limits: {memory: 128Mi}}
          volumeMounts: [{name: tmp, mountPath: /tmp}, {name: config, mountPath: /etc/nginx}]
      volumes: [{name: tmp, emptyDir: {}}, {name: config, configMap: {name: shop}}]
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{name: http, port: 80, targetPort: http}]
