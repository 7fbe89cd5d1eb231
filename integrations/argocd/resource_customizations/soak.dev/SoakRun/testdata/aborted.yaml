apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: aborted, generation: 1}
spec: {abort: true, serviceAccountName: soak}
status:
  attempt: 1
  conditions:
  - {type: Stalled, status: 'False', reason: Aborted, message: spec.abort was set}
  finishedAt: '2026-12-25T02:29:41.342Z'
  message: spec.abort was set
  observedGeneration: 1
  phase: Aborted
  progress: 0/1
  reason: Aborted
