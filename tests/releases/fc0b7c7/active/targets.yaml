apiVersion: v1
items:
- apiVersion: v1
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/created-by-run: 8d035792-0d24-4236-9d0e-edd14600d314
    creationTimestamp: '2026-12-30T18:27:16Z'
    labels:
      soak.dev/run: active
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 8d035792-0d24-4236-9d0e-edd14600d314
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            f:soak.dev/created-by-run: {}
          f:labels:
            f:soak.dev/run: {}
            f:soak.dev/run-attempt: {}
            f:soak.dev/run-uid: {}
      manager: soak-run
      operation: Apply
      time: '2026-12-30T18:27:16Z'
    name: active-marker
    namespace: format-1
    resourceVersion: '386'
    uid: b48f40aa-7f91-47a6-bc54-c16896bb3daa
- apiVersion: v1
  data:
    mode: bad
  kind: ConfigMap
  metadata:
    creationTimestamp: '2026-12-30T18:27:12Z'
    labels:
      app: active
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data: {}
        f:metadata:
          f:annotations:
            .: {}
            f:kubectl.kubernetes.io/last-applied-configuration: {}
          f:labels:
            .: {}
            f:app: {}
      manager: kubectl-client-side-apply
      operation: Update
      time: '2026-12-30T18:27:12Z'
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          f:mode: {}
      manager: soak-run
      operation: Update
      time: '2026-12-30T18:27:21Z'
    name: active-settings
    namespace: format-1
    resourceVersion: '528'
    uid: 67c85753-1535-429c-9d40-7369e0506100
- apiVersion: v1
  data:
    mode: normal
  kind: ConfigMap
  metadata:
    creationTimestamp: '2026-12-30T18:27:12Z'
    labels:
      app: canary
      tier: web
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          .: {}
          f:mode: {}
        f:metadata:
          f:annotations:
            .: {}
            f:kubectl.kubernetes.io/last-applied-configuration: {}
          f:labels:
            .: {}
            f:app: {}
            f:tier: {}
      manager: kubectl-client-side-apply
      operation: Update
      time: '2026-12-30T18:27:12Z'
    name: canary
    namespace: format-1
    resourceVersion: '342'
    uid: 1b2a86f0-097f-4ad2-a393-10b732585523
- apiVersion: v1
  kind: ConfigMap
  metadata:
    creationTimestamp: '2026-12-30T18:27:18Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/injection-uid: 88ff1043-05ee-4d93-967f-fd0ad431a7d9
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:labels:
            .: {}
            f:app.kubernetes.io/managed-by: {}
            f:soak.dev/injection-uid: {}
          f:ownerReferences:
            .: {}
            k:{"uid":"88ff1043-05ee-4d93-967f-fd0ad431a7d9"}: {}
      manager: soak-run
      operation: Update
      time: '2026-12-30T18:27:18Z'
    name: fault-object
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      kind: FailureInjection
      name: created
      uid: 88ff1043-05ee-4d93-967f-fd0ad431a7d9
    resourceVersion: '461'
    uid: 028cab95-93b6-4389-9e42-66c44859193d
- apiVersion: v1
  data:
    mode: normal
  kind: ConfigMap
  metadata:
    creationTimestamp: '2026-12-30T18:27:12Z'
    labels:
      app: finished
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data: {}
        f:metadata:
          f:annotations:
            .: {}
            f:kubectl.kubernetes.io/last-applied-configuration: {}
          f:labels:
            .: {}
            f:app: {}
      manager: kubectl-client-side-apply
      operation: Update
      time: '2026-12-30T18:27:12Z'
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          f:mode: {}
      manager: soak-run
      operation: Update
      time: '2026-12-30T18:27:37Z'
    name: finished-settings
    namespace: format-1
    resourceVersion: '627'
    uid: b3527f89-6ec8-49c4-85e8-5ac5e531206d
- apiVersion: v1
  data:
    mode: bad
  kind: ConfigMap
  metadata:
    creationTimestamp: '2026-12-30T18:27:12Z'
    labels:
      app: injection
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data: {}
        f:metadata:
          f:annotations:
            .: {}
            f:kubectl.kubernetes.io/last-applied-configuration: {}
          f:labels:
            .: {}
            f:app: {}
      manager: kubectl-client-side-apply
      operation: Update
      time: '2026-12-30T18:27:12Z'
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          f:mode: {}
      manager: soak-run
      operation: Update
      time: '2026-12-30T18:27:18Z'
    name: injection-settings
    namespace: format-1
    resourceVersion: '462'
    uid: e367c568-0f46-4b97-a522-38213ea6c979
- apiVersion: v1
  data:
    mode: normal
  kind: ConfigMap
  metadata:
    creationTimestamp: '2026-12-30T18:27:12Z'
    labels:
      app: production
      tier: web
    managedFields:
    - apiVersion: v1
      fieldsType: FieldsV1
      fieldsV1:
        f:data:
          .: {}
          f:mode: {}
        f:metadata:
          f:annotations:
            .: {}
            f:kubectl.kubernetes.io/last-applied-configuration: {}
          f:labels:
            .: {}
            f:app: {}
            f:tier: {}
      manager: kubectl-client-side-apply
      operation: Update
      time: '2026-12-30T18:27:12Z'
    name: production
    namespace: format-1
    resourceVersion: '343'
    uid: b7cc9d95-b122-45be-b058-14915fb9850b
kind: List
