apiVersion: soak.dev/v1alpha1
kind: SoakSearch
metadata: {name: bug, generation: 1}
spec: {serviceAccountName: soak}
status:
  observedGeneration: 1
  phase: Succeeded
  reason: Answered
  finishedAt: '2026-12-30T19:00:00Z'
  answer: {slower: true}
  message: 2 is slower than 1
