# The healthy service with 100 users.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: ramp, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: load}
  parameters: [{name: profile, value: "ramp"}]
