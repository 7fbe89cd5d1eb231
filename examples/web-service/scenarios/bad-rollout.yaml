# The new version drops all WebSockets. The load of the canary opens no WebSocket, so only the smoke test finds this defect.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: bad-rollout, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: release}
  parameters: [{name: version, value: "4"}, {name: switches, value: "drops=1"}]
