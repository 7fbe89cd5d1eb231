apiVersion: v1
kind: Namespace
metadata:
  creationTimestamp: '2026-12-30T18:27:10Z'
  labels:
    kubernetes.io/metadata.name: format-1
    soak.dev/injection: allowed
  name: format-1
  resourceVersion: '335'
  uid: 947b6b61-dba0-4edd-8abe-f2a487ec3edf
spec:
  finalizers:
  - kubernetes
status:
  phase: Active
