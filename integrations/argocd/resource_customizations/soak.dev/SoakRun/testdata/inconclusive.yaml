apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: inconclusive, generation: 1}
spec: {serviceAccountName: soak}
status:
  attempt: 1
  conditions:
  - {type: Stalled, status: 'True', reason: Inconclusive, message: '1 of 1 cycles succeeded: 1.000 (0.000-1.000) at 0.95 confidence; more cycles are needed to confirm the required success rate of 0.9'}
  finishedAt: '2026-12-25T02:29:45.125Z'
  message: '1 of 1 cycles succeeded: 1.000 (0.000-1.000) at 0.95 confidence; more cycles are needed to confirm the required success rate of 0.9'
  observedGeneration: 1
  phase: Inconclusive
  progress: 1/1
  reason: Inconclusive
