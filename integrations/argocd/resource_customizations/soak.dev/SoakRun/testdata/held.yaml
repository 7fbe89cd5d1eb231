apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: held, generation: 1}
spec: {serviceAccountName: soak}
status:
  attempt: 1
  conditions:
  - {type: Stalled, status: 'False', reason: HeldOnFailure, message: 'The pods and objects of failed cycle 1 stay until 2026-12-25T03:29:44Z. To continue now, run `kubectl soak resume held`'}
  message: The pods and objects of failed cycle 1 stay until 2026-12-25T03:29:44Z. To continue now, run `kubectl soak resume held`
  observedGeneration: 1
  phase: CoolingDown
  progress: 1/2
  reason: HeldOnFailure
