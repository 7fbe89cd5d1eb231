# Each pod leaks 150 KB per second, which is under 2 KB for each request at the full size.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: leak, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: load}
  cycles: 10
  parameters: [{name: switches, value: "leak=150000"}]
