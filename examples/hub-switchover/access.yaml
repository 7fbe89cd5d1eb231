# Service account for both hubs. The operator impersonates it on its own hub, and uses its kubeconfig for the other hub.
apiVersion: v1
kind: Namespace
metadata: {name: hub-soak}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: switchover, namespace: hub-soak}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: switchover-hub-b, namespace: hub-soak}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: [hub-b], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: switchover-hub-b, namespace: hub-soak}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: switchover-hub-b}
subjects: [{kind: ServiceAccount, name: switchover, namespace: hub-soak}]
---
# The operator creates FailureInjections with the permissions of this account.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: switchover-injections, namespace: hub-soak}
rules:
  - {apiGroups: [soak.dev], resources: [failureinjections], verbs: [get, list, watch, create, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: switchover-injections, namespace: hub-soak}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: switchover-injections}
subjects: [{kind: ServiceAccount, name: switchover, namespace: hub-soak}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: hub-switchover}
rules:
  - {apiGroups: [operator.open-cluster-management.io], resources: [multiclusterhubs], verbs: [get, list, watch]}
  - {apiGroups: [config.openshift.io], resources: [clusterversions], verbs: [get, list, watch]}
  - {apiGroups: [hive.openshift.io], resources: [clusterdeployments], verbs: [list, watch]}
  - {apiGroups: [cluster.open-cluster-management.io], resources: [managedclusters], verbs: [list, watch, patch]}
  # Only `oldHubAction: decommission` uses these, but a run needs the permissions of all its steps.
  - {apiGroups: [cluster.open-cluster-management.io], resources: [managedclusters], verbs: [get, delete]}
  - {apiGroups: [operator.open-cluster-management.io], resources: [multiclusterhubs], verbs: [delete]}
  - {apiGroups: [observability.open-cluster-management.io], resources: [multiclusterobservabilities], verbs: [get, list, watch, delete]}
  # A fault reads the label that allows it.
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: hub-switchover}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: hub-switchover}
subjects: [{kind: ServiceAccount, name: switchover, namespace: hub-soak}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: hub-switchover, namespace: open-cluster-management-backup}
rules:
  - {apiGroups: [cluster.open-cluster-management.io], resources: [backupschedules, restores], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [velero.io], resources: [backups, backupstoragelocations], verbs: [list, watch]}
  # For the faults.
  - {apiGroups: [apps], resources: [deployments], resourceNames: [velero], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: hub-switchover, namespace: open-cluster-management-backup}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hub-switchover}
subjects: [{kind: ServiceAccount, name: switchover, namespace: hub-soak}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: hub-switchover, namespace: open-cluster-management-observability}
rules:
  - {apiGroups: [apps], resources: [deployments, statefulsets], verbs: [list, watch]}
  - {apiGroups: [apps], resources: [deployments, deployments/scale], resourceNames: [observability-observatorium-api], verbs: [patch]}
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [observability-thanos-compact], verbs: [patch]}
  # For the faults.
  - {apiGroups: [""], resources: [pods], verbs: [get, list, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: hub-switchover, namespace: open-cluster-management-observability}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hub-switchover}
subjects: [{kind: ServiceAccount, name: switchover, namespace: hub-soak}]
---
# The namespace of the parameter `dataNamespace`. The run keeps only the names of its Secrets.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: hub-switchover, namespace: hub-data}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [list]}
  - {apiGroups: [policy.open-cluster-management.io], resources: [policies], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: hub-switchover, namespace: hub-data}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hub-switchover}
subjects: [{kind: ServiceAccount, name: switchover, namespace: hub-soak}]
