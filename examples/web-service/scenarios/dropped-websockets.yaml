# The service drops a fifth of the WebSockets.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: dropped-websockets, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: load}
  parameters: [{name: switches, value: "drops=0.2"}]
