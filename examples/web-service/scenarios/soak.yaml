# The healthy service with 50 users for an hour. For eight hours, use the profile soak-8h.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: soak, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: load}
  parameters: [{name: profile, value: "soak-1h"}]
