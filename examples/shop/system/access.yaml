# Service accounts of the runs and of the schedule.
apiVersion: v1
kind: ServiceAccount
metadata: {name: soak}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: soak}
rules:
  - {apiGroups: [""], resources: [services/proxy], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [create, get, list, patch, delete]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], verbs: [list, watch, patch]}
  - {apiGroups: [apps], resources: [deployments], verbs: [get, list, watch, patch]}
  - {apiGroups: [soak.dev], resources: [failureinjections], verbs: [create, get, list, watch, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: soak}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: soak}
subjects: [{kind: ServiceAccount, name: soak}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: soak-scheduler}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: soak-scheduler}
rules:
  - {apiGroups: [soak.dev], resources: [soakruns], verbs: [create, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: soak-scheduler}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: soak-scheduler}
subjects: [{kind: ServiceAccount, name: soak-scheduler}]
