# The load during which you trigger the four schedules.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: maintenance, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: load}
  cycles: 5
  parameters: [{name: profile, value: "ramp"}]
