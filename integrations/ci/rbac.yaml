# Service account of a pipeline. Its runs can use the permissions of all service accounts in the namespace.
apiVersion: v1
kind: ServiceAccount
metadata: {name: soak-pipeline}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: soak-pipeline}
rules:
  - apiGroups: [soak.dev]
    resources: [soakruns]
    verbs: [create, get, list, watch, patch]
  # Records for the report, and `kubectl soak events`.
  - apiGroups: [""]
    resources: [configmaps, events]
    verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: soak-pipeline}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: soak-pipeline}
subjects: [{kind: ServiceAccount, name: soak-pipeline}]
