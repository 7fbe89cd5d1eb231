# All iterations succeed, but the service leaks 1 MB in each.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: leak, namespace: ci-soak}
spec:
  serviceAccountName: soak
  templateRef: {name: ci-soak}
  cycles: 8
  parameters:
    - {name: pause, value: 0s}
    - {name: sampleInterval, value: 2s}
    - {name: defect, value: leak}
