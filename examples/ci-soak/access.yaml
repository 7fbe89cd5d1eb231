# Namespace of the runs, and their service account with its permissions.
apiVersion: v1
kind: Namespace
metadata:
  name: ci-soak
  labels: {pod-security.kubernetes.io/enforce: baseline}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: soak, namespace: ci-soak}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: soak, namespace: ci-soak}
rules:
  - {apiGroups: [""], resources: [pods, services], verbs: [create, get, list, watch, patch, delete]}
  - {apiGroups: [""], resources: [pods/log, services/proxy], verbs: [get]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [chat, ci], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: soak, namespace: ci-soak}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: soak}
subjects: [{kind: ServiceAccount, name: soak, namespace: ci-soak}]
