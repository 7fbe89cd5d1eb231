# The healthy service with 500 users.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: stress, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: load}
  parameters: [{name: profile, value: "stress"}]
