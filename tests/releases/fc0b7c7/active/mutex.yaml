apiVersion: v1
items:
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      soak.dev/run: active
    creationTimestamp: '2026-12-30T18:27:16Z'
    labels:
      soak.dev/run-uid: 8d035792-0d24-4236-9d0e-edd14600d314
    name: soak-key-database
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      kind: SoakRun
      name: active
      uid: 8d035792-0d24-4236-9d0e-edd14600d314
    resourceVersion: '374'
    uid: 5ba87b22-a332-47d1-92ae-1c951a256a46
  spec:
    holderIdentity: 8d035792-0d24-4236-9d0e-edd14600d314
kind: List
