# Generated from charts/soak-operator/templates/service.yaml by deploy/generate.sh. Do not edit.
---
# Source: soak-operator/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: soak-operator-metrics
  namespace: "soak-system"
  labels:
    app.kubernetes.io/name: soak-operator
    app.kubernetes.io/instance: soak-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/part-of: soak-operator
spec:
  selector:
    app.kubernetes.io/name: soak-operator
    app.kubernetes.io/instance: soak-operator
  ports:
    - name: metrics
      port: 8080
      targetPort: metrics
