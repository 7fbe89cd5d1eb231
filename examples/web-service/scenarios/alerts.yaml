# Each alert fires once.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: alerts, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: alerts}
