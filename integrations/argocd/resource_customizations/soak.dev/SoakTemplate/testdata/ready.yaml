apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: ready, generation: 1}
spec: {}
status:
  conditions:
  - {type: Ready, status: 'True', reason: Valid, message: runs can use the template}
  observedGeneration: 1
