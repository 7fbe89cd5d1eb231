apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: stalled, generation: 1}
spec: {serviceAccountName: missing}
status:
  attempt: 1
  conditions:
  - {type: Stalled, status: 'True', reason: NotFound, message: 'service account pipeline/missing does not exist; create it, or set spec.serviceAccountName to another one'}
  message: service account pipeline/missing does not exist; create it, or set spec.serviceAccountName to another one
  observedGeneration: 1
  phase: Validating
  progress: 0/1
  reason: NotFound
