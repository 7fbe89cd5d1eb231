apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: suspended, generation: 1}
spec: {serviceAccountName: soak, suspend: true}
status:
  attempt: 1
  conditions:
  - {type: Stalled, status: 'False', reason: Suspended, message: No new steps start until spec.suspend is unset}
  message: No new steps start until spec.suspend is unset
  observedGeneration: 1
  phase: Validating
  progress: 0/1
  reason: Suspended
