# A healthy version replaces the stable one.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: release, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: release}
  parameters: [{name: version, value: "2"}]
