# Further objects of the hub that is active at the start.
apiVersion: cluster.open-cluster-management.io/v1
kind: ManagedCluster
metadata: {name: cluster-1, labels: {name: cluster-1}}
spec: {hubAcceptsClient: true}
---
apiVersion: cluster.open-cluster-management.io/v1
kind: ManagedCluster
metadata: {name: cluster-2, labels: {name: cluster-2}}
spec: {hubAcceptsClient: true}
---
apiVersion: cluster.open-cluster-management.io/v1
kind: ManagedCluster
metadata: {name: cluster-3, labels: {name: cluster-3}}
spec: {hubAcceptsClient: true}
---
apiVersion: cluster.open-cluster-management.io/v1beta1
kind: BackupSchedule
metadata: {name: schedule-acm, namespace: open-cluster-management-backup}
spec: {veleroSchedule: "0 */4 * * *", veleroTtl: 8h, useManagedServiceAccount: true}
---
apiVersion: v1
kind: Secret
metadata: {name: cloud-account, namespace: hub-data, labels: {cluster.open-cluster-management.io/backup: ""}}
stringData: {key: example-cloud-key}
---
apiVersion: v1
kind: Secret
metadata: {name: registry-login, namespace: hub-data, labels: {cluster.open-cluster-management.io/backup: ""}}
stringData: {password: example-registry-password}
---
apiVersion: policy.open-cluster-management.io/v1
kind: Policy
metadata: {name: encrypt-etcd, namespace: hub-data, labels: {team: platform}}
spec: {disabled: false, remediationAction: enforce}
---
apiVersion: policy.open-cluster-management.io/v1
kind: Policy
metadata: {name: limit-memory, namespace: hub-data, labels: {team: platform}}
spec: {disabled: false, remediationAction: inform}
