# Initial objects of both simulated hubs. `cargo xtask example` replaces HUB with the name of the hub.
apiVersion: v1
kind: Namespace
metadata: {name: open-cluster-management}
---
apiVersion: v1
kind: Namespace
metadata: {name: open-cluster-management-backup, labels: {soak.dev/injection: allowed}}
---
apiVersion: v1
kind: Namespace
metadata: {name: open-cluster-management-observability, labels: {soak.dev/injection: allowed}}
---
apiVersion: v1
kind: Namespace
metadata: {name: cluster-1}
---
apiVersion: v1
kind: Namespace
metadata: {name: hub-data}
---
apiVersion: config.openshift.io/v1
kind: ClusterVersion
metadata: {name: version}
spec: {clusterID: HUB}
status: {desired: {version: 4.21.0}}
---
apiVersion: operator.open-cluster-management.io/v1
kind: MultiClusterHub
metadata: {name: multiclusterhub, namespace: open-cluster-management}
status: {phase: Running, currentVersion: 2.17.0}
---
apiVersion: addon.open-cluster-management.io/v1alpha1
kind: ClusterManagementAddOn
metadata: {name: managed-serviceaccount}
---
apiVersion: observability.open-cluster-management.io/v1beta2
kind: MultiClusterObservability
metadata: {name: observability}
---
apiVersion: cluster.open-cluster-management.io/v1
kind: ManagedCluster
metadata: {name: local-cluster, labels: {name: local-cluster, local-cluster: "true"}}
spec: {hubAcceptsClient: true}
---
# Hive has created this cluster. The others were imported.
apiVersion: hive.openshift.io/v1
kind: ClusterDeployment
metadata: {name: cluster-1, namespace: cluster-1}
spec: {preserveOnDelete: true}
---
# Backups and restores make no progress without it.
apiVersion: apps/v1
kind: Deployment
metadata: {name: velero, namespace: open-cluster-management-backup}
spec:
  replicas: 1
  selector: {matchLabels: {app.kubernetes.io/name: velero}}
  template:
    metadata: {labels: {app.kubernetes.io/name: velero}}
    spec:
      containers: [{name: main, image: "localhost/velero:1"}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: observability-observatorium-api, namespace: open-cluster-management-observability}
spec:
  replicas: 2
  selector: {matchLabels: {app.kubernetes.io/name: observatorium-api}}
  template:
    metadata: {labels: {app.kubernetes.io/name: observatorium-api}}
    spec:
      containers: [{name: main, image: "localhost/observatorium-api:1"}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: observability-thanos-query, namespace: open-cluster-management-observability}
spec:
  replicas: 1
  selector: {matchLabels: {app.kubernetes.io/name: thanos-query}}
  template:
    metadata: {labels: {app.kubernetes.io/name: thanos-query}}
    spec:
      containers: [{name: main, image: "localhost/thanos-query:1"}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: observability-thanos-compact, namespace: open-cluster-management-observability}
spec:
  replicas: 1
  selector: {matchLabels: {app.kubernetes.io/name: thanos-compact}}
  template:
    metadata: {labels: {app.kubernetes.io/name: thanos-compact}}
    spec:
      containers: [{name: main, image: "localhost/thanos-compact:1"}]
