# A tenth of the operations fail.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: errors, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: load}
  parameters: [{name: switches, value: "errors=0.1"}]
