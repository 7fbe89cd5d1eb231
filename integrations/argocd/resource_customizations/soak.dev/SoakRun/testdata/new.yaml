apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: running, generation: 1}
spec: {serviceAccountName: soak}
