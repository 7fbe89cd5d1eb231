# All new chunks go into one partition.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: skew, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: load}
  parameters: [{name: switches, value: "skew=1"}]
