# pytest rejects an argument, so the run ends in the setup.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: missing-plugin, namespace: ci-soak}
spec:
  serviceAccountName: soak
  templateRef: {name: ci-soak}
  cycles: 3
  parameters:
    - {name: pause, value: 0s}
    - {name: sampleInterval, value: 2s}
    - {name: defect, value: missing-plugin}
