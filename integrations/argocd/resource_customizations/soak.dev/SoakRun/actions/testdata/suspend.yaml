apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: running, generation: 1}
spec: {serviceAccountName: soak, suspend: true}
status:
  attempt: 1
  conditions:
  - {type: Stalled, status: 'False', reason: Running, message: ''}
  message: ''
  observedGeneration: 1
  phase: Running
  progress: 0/1
  reason: Running
