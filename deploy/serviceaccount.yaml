# Generated from charts/soak-operator/templates/serviceaccount.yaml by deploy/generate.sh. Do not edit.
---
# Source: soak-operator/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: soak-operator
  namespace: "soak-system"
  labels:
    app.kubernetes.io/name: soak-operator
    app.kubernetes.io/instance: soak-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/part-of: soak-operator
