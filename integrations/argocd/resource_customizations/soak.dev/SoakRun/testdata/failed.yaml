apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: failed, generation: 1}
spec: {serviceAccountName: soak}
status:
  attempt: 1
  conditions:
  - {type: Stalled, status: 'True', reason: CriteriaNotMet, message: '0 of 1 cycles succeeded; all cycles must succeed; cycle 1: AssertionFailed: work: step step: `cycle.number > 5` is false'}
  finishedAt: '2026-12-25T02:29:44.980Z'
  message: '0 of 1 cycles succeeded; all cycles must succeed; cycle 1: AssertionFailed: work: step step: `cycle.number > 5` is false'
  observedGeneration: 1
  phase: Failed
  progress: 1/1
  reason: CriteriaNotMet
