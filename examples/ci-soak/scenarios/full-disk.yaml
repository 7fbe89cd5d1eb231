# A section fills its file system in the first iteration.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: full-disk, namespace: ci-soak}
spec:
  serviceAccountName: soak
  templateRef: {name: ci-soak}
  cycles: 2
  parameters:
    - {name: pause, value: 0s}
    - {name: sampleInterval, value: 2s}
    - {name: defect, value: full-disk}
    - {name: defectIteration, value: "1"}
