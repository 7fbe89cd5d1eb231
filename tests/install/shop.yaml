# A service that never reconnects to its database: /items responds only as long as its first connection is open.
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: db
          image: localhost/busybox:1
          command: [nc, -ll, -p, "5432", -e, sleep, "3600"]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {selector: {app: db}, ports: [{port: 5432}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
      volumes: [{name: www, emptyDir: {}}]
      containers:
        - name: shop
          image: localhost/busybox:1
          command:
            - sh
            - -c
            - |
              cd /www && mkdir cgi-bin && printf '#!/bin/sh\ntest -e ../connected || echo "Status: 503"\necho\n' > cgi-bin/items && chmod +x cgi-bin/items
              (until test -e ready; do nc db 5432 -e sh -c 'touch ready connected; cat; rm connected'; sleep 1; done) &
              exec httpd -f -p 8080
          # Without a request, the pods of other tests would starve these, and the test would be inconclusive.
          resources: {requests: {cpu: 100m}}
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 1, timeoutSeconds: 5}
          volumeMounts: [{name: www, mountPath: /www}]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app: shop}, ports: [{name: http, port: 80, targetPort: http}]}
