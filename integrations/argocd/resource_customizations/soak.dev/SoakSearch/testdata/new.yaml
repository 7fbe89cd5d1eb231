apiVersion: soak.dev/v1alpha1
kind: SoakSearch
metadata: {name: bug, generation: 1}
spec: {serviceAccountName: soak}
