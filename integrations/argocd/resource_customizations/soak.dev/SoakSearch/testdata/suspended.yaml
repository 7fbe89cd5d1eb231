apiVersion: soak.dev/v1alpha1
kind: SoakSearch
metadata: {name: bug, generation: 1}
spec: {serviceAccountName: soak, suspend: true}
status:
  observedGeneration: 1
  phase: Running
  reason: Suspended
  message: No runs start until spec.suspend is unset
