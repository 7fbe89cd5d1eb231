# A section hangs in the first iteration, and leaves a process and a file behind.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: hang, namespace: ci-soak}
spec:
  serviceAccountName: soak
  templateRef: {name: ci-soak}
  cycles: 2
  parameters:
    - {name: pause, value: 0s}
    - {name: sampleInterval, value: 2s}
    - {name: validationTimeout, value: 45s}
    - {name: defect, value: hang}
    - {name: defectIteration, value: "1"}
