apiVersion: soak.dev/v1alpha1
kind: SoakSearch
metadata: {name: bug, generation: 1}
spec: {serviceAccountName: soak, abort: true}
status:
  observedGeneration: 1
  phase: Running
  reason: Running
  message: Run bug-4f2a1-1 tests 8
