apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: invalid, generation: 1}
spec: {serviceAccountName: soak, suspend: false}
status:
  conditions:
  - {type: Ready, status: 'False', reason: InvalidSchedule, message: 'spec.schedule: `0 25 * * *` is invalid: Component error: Number out of bounds.'}
  observedGeneration: 1
