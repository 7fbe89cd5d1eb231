apiVersion: soak.dev/v1alpha1
kind: FailureInjection
metadata: {name: recovered, generation: 1}
spec: {serviceAccountName: soak}
status:
  conditions:
  - {type: Ready, status: 'True', reason: Recovered, message: The fault has ended}
  finishedAt: '2026-12-25T02:29:45.456Z'
  message: The fault has ended
  observedGeneration: 1
  phase: Recovered
  reason: Recovered
