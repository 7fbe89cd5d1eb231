# Generated from charts/soak-operator/templates/networkpolicy-ingress.yaml by deploy/generate.sh. Do not edit.
---
# Source: soak-operator/templates/networkpolicy-ingress.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: soak-operator-ingress
  namespace: "soak-system"
  labels:
    app.kubernetes.io/name: soak-operator
    app.kubernetes.io/instance: soak-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/part-of: soak-operator
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: soak-operator
      app.kubernetes.io/instance: soak-operator
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: metrics
