# A test fails in one of ten iterations, and another one needs a retry.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: flaky, namespace: ci-soak}
spec:
  serviceAccountName: soak
  templateRef: {name: ci-soak}
  cycles: 10
  parameters:
    - {name: pause, value: 0s}
    - {name: sampleInterval, value: 2s}
    - {name: defect, value: flaky}
