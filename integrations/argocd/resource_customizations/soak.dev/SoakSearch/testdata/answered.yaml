apiVersion: soak.dev/v1alpha1
kind: SoakSearch
metadata: {name: bug, generation: 1}
spec: {serviceAccountName: soak}
status:
  observedGeneration: 1
  phase: Succeeded
  reason: Answered
  finishedAt: '2026-12-30T19:00:00Z'
  answer: {firstBad: '6'}
  message: 6 is the first bad version
