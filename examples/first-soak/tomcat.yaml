# Tomcat, which serves a file.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
        - name: tomcat
          image: localhost/leaks-java:1
          command: [/java/bin/java, -cp, /tomcat/lib/*, -Dcatalina.base=/tomcat, -Dcatalina.home=/tomcat, org.apache.catalina.startup.Bootstrap, start]
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /web.xml, port: http}, periodSeconds: 2, timeoutSeconds: 5}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          resources: {requests: {cpu: 50m}, limits: {memory: 512Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{name: http, port: 80, targetPort: http}]
