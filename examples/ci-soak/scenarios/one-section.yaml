# One section fails in the first iteration. The other four still have results.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: one-section, namespace: ci-soak}
spec:
  serviceAccountName: soak
  templateRef: {name: ci-soak}
  cycles: 2
  parameters:
    - {name: pause, value: 0s}
    - {name: sampleInterval, value: 2s}
    - {name: defect, value: one-section}
    - {name: defectIteration, value: "1"}
