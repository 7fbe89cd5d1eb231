apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: ready, generation: 1}
spec: {serviceAccountName: soak, suspend: true}
status:
  conditions:
  - {type: Ready, status: 'True', reason: Scheduled, message: 'The next run is scheduled for 2026-12-26T00:00:00Z'}
  observedGeneration: 1
