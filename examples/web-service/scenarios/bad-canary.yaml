# A fifth of the operations of the new version fail, so it never leaves the canary.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: bad-canary, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: release}
  parameters: [{name: version, value: "3"}, {name: switches, value: "errors=0.2"}]
