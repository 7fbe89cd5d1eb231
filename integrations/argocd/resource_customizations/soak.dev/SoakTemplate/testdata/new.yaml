apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: ready, generation: 1}
spec: {}
