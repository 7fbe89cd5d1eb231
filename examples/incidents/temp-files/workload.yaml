apiVersion: apps/v1
kind: Deployment
metadata: {name: app}
spec:
  replicas: 2
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec:
      containers:
        - name: app
          image: "@IMAGE@"
          command: [/app/bin/server, exporting-shop]
          env: [{name: VARIANT, value: "@VARIANT@"}]
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 5, timeoutSeconds: 2}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          # The local cluster offers no ephemeral storage, so the pod requests none.
          resources: {requests: {cpu: 10m, memory: 32Mi, ephemeral-storage: "0"}, limits: {memory: 256Mi, ephemeral-storage: 1Gi}}
---
apiVersion: v1
kind: Service
metadata: {name: app}
spec:
  selector: {app: app}
  ports: [{name: http, port: 80, targetPort: http}]
