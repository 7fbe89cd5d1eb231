# Five faults under load.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: faults, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: faults}
