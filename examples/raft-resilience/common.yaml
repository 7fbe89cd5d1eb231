# Namespace, storage and permissions for both etcd clusters.
#
# All members use subdirectories of one PersistentVolume on the node's disk, because the test cluster has no storage provisioner. So
# all members must run on the same node. On a cluster with several nodes, use volumeClaimTemplates and a storage class instead.
apiVersion: v1
kind: Namespace
metadata:
  name: raft-soak
  labels:
    pod-security.kubernetes.io/enforce: baseline
    # Allows faults in this namespace.
    soak.dev/injection: allowed
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: raft-soak-data
spec:
  capacity: {storage: 4Gi}
  accessModes: [ReadWriteOnce]
  # An empty class prevents that a default storage class provisions another volume.
  storageClassName: ""
  persistentVolumeReclaimPolicy: Retain
  claimRef: {namespace: raft-soak, name: data}
  hostPath: {path: /var/lib/soak-examples/raft/data, type: DirectoryOrCreate}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
  namespace: raft-soak
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: ""
  volumeName: raft-soak-data
  resources: {requests: {storage: 4Gi}}
---
# Separate volume for the ledgers, because several steps use them.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: raft-soak-ledger
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: ""
  persistentVolumeReclaimPolicy: Retain
  claimRef: {namespace: raft-soak, name: ledger}
  hostPath: {path: /var/lib/soak-examples/raft/ledger, type: DirectoryOrCreate}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: ledger
  namespace: raft-soak
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: ""
  volumeName: raft-soak-ledger
  resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: raft-soak
  namespace: raft-soak
# The operator impersonates the account, so no pod needs its token.
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: raft-soak
  namespace: raft-soak
rules:
  # Pods of the steps, and pods as targets of faults.
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, get, list, watch, delete, patch]
  # Log excerpts of failed steps.
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  # Evidence after a failure.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # Redaction of the object store's password in the results.
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [object-store]
    verbs: [get]
  # Queries to Prometheus.
  - apiGroups: [""]
    resources: [services/proxy]
    resourceNames: ["prometheus:9090"]
    verbs: [get]
  # Required for faults that pause or kill processes.
  - apiGroups: [""]
    resources: [pods/exec]
    verbs: [create]
  # Rolling restarts, and faults that remove members.
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [etcd3, etcd5]
    verbs: [get, patch]
  # Steps that wait for a rollout. RBAC can't restrict list and watch requests to names in general.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [list, watch]
  # Injections, which the operator creates with the permissions of this account.
  - apiGroups: [soak.dev]
    resources: [failureinjections]
    verbs: [create, get, list, watch, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: raft-soak
  namespace: raft-soak
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: raft-soak}
subjects:
  - {kind: ServiceAccount, name: raft-soak, namespace: raft-soak}
