apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: succeeded, generation: 1}
spec: {serviceAccountName: soak}
status:
  attempt: 1
  conditions:
  - {type: Stalled, status: 'False', reason: CriteriaMet, message: 1 of 1 cycles succeeded}
  finishedAt: '2026-12-25T02:29:45.044Z'
  message: 1 of 1 cycles succeeded
  observedGeneration: 1
  phase: Succeeded
  progress: 1/1
  reason: CriteriaMet
