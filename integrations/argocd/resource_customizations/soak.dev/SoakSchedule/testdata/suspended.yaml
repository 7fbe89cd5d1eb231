apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: suspended, generation: 1}
spec: {serviceAccountName: soak, suspend: true}
status:
  conditions:
  - {type: Ready, status: 'True', reason: Suspended, message: No runs are created until spec.suspend is unset}
  observedGeneration: 1
