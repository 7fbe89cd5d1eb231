apiVersion: soak.dev/v1alpha1
kind: FailureInjection
metadata: {name: injected, generation: 1}
spec: {serviceAccountName: soak}
status:
  conditions:
  - {type: Ready, status: 'True', reason: Injected, message: 'The fault is active until 2026-12-25T02:34:43Z'}
  message: The fault is active until 2026-12-25T02:34:43Z
  observedGeneration: 1
  phase: Injected
  reason: Injected
