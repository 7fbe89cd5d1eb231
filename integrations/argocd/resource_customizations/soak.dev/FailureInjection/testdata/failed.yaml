apiVersion: soak.dev/v1alpha1
kind: FailureInjection
metadata: {name: failed, generation: 1}
spec: {serviceAccountName: soak}
status:
  conditions:
  - {type: Ready, status: 'False', reason: NoMatchingTarget, message: ConfigMap pipeline/missing does not exist}
  finishedAt: '2026-12-25T02:29:42.382Z'
  message: ConfigMap pipeline/missing does not exist
  observedGeneration: 1
  phase: Failed
  reason: NoMatchingTarget
