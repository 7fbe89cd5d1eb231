# Each pod leaks 1 MB per second.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: leak, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: load}
  parameters: [{name: switches, value: "leak=1000000"}]
