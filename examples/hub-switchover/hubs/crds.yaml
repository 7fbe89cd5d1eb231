# Simplified CRDs of a management hub, and a policy that refuses what its webhook refuses.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: backupschedules.cluster.open-cluster-management.io}
spec:
  group: cluster.open-cluster-management.io
  scope: Namespaced
  names: {kind: BackupSchedule, plural: backupschedules}
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [veleroSchedule]
              properties:
                veleroSchedule: {type: string}
                veleroTtl: {type: string}
                paused: {type: boolean}
                useManagedServiceAccount: {type: boolean}
            status:
              type: object
              properties:
                phase: {type: string}
                lastMessage: {type: string}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: restores.cluster.open-cluster-management.io}
spec:
  group: cluster.open-cluster-management.io
  scope: Namespaced
  names: {kind: Restore, plural: restores}
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [cleanupBeforeRestore, veleroManagedClustersBackupName, veleroCredentialsBackupName, veleroResourcesBackupName]
              properties:
                cleanupBeforeRestore: {type: string}
                veleroManagedClustersBackupName: {type: string}
                veleroCredentialsBackupName: {type: string}
                veleroResourcesBackupName: {type: string}
                syncRestoreWithNewBackups: {type: boolean}
                namespaceMapping: {type: object, additionalProperties: {type: string}}
            status:
              type: object
              properties:
                phase: {type: string}
                lastMessage: {type: string}
                veleroManagedClustersRestoreName: {type: string}
                veleroResourcesRestoreName: {type: string}
                messages: {type: array, items: {type: string}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: managedclusters.cluster.open-cluster-management.io}
spec:
  group: cluster.open-cluster-management.io
  scope: Cluster
  names: {kind: ManagedCluster, plural: managedclusters}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: clustermanagementaddons.addon.open-cluster-management.io}
spec:
  group: addon.open-cluster-management.io
  scope: Cluster
  names: {kind: ClusterManagementAddOn, plural: clustermanagementaddons}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: multiclusterhubs.operator.open-cluster-management.io}
spec:
  group: operator.open-cluster-management.io
  scope: Namespaced
  names: {kind: MultiClusterHub, plural: multiclusterhubs}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: multiclusterobservabilities.observability.open-cluster-management.io}
spec:
  group: observability.open-cluster-management.io
  scope: Cluster
  names: {kind: MultiClusterObservability, plural: multiclusterobservabilities}
  versions:
    - name: v1beta2
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: backups.velero.io}
spec:
  group: velero.io
  scope: Namespaced
  names: {kind: Backup, plural: backups}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: backupstoragelocations.velero.io}
spec:
  group: velero.io
  scope: Namespaced
  names: {kind: BackupStorageLocation, plural: backupstoragelocations}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: clusterdeployments.hive.openshift.io}
spec:
  group: hive.openshift.io
  scope: Namespaced
  names: {kind: ClusterDeployment, plural: clusterdeployments}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: clusterversions.config.openshift.io}
spec:
  group: config.openshift.io
  scope: Cluster
  names: {kind: ClusterVersion, plural: clusterversions}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: policies.policy.open-cluster-management.io}
spec:
  group: policy.open-cluster-management.io
  scope: Namespaced
  names: {kind: Policy, plural: policies}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: restores}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [cluster.open-cluster-management.io], apiVersions: ["*"], resources: [restores], operations: [CREATE, UPDATE]}]
  variables:
    - {name: syncs, expression: "object.spec.?syncRestoreWithNewBackups.orValue(false)"}
    - {name: clusters, expression: object.spec.veleroManagedClustersBackupName}
  validations:
    - expression: "!variables.syncs || object.spec.veleroCredentialsBackupName == 'latest' && object.spec.veleroResourcesBackupName == 'latest' && variables.clusters in ['skip', 'latest']"
      message: a Restore that syncs needs the latest credentials and resources, and skip or latest for the managed clusters
    - expression: >-
        !variables.syncs || variables.clusters != 'latest' || object.?status.?phase.orValue('').startsWith('Enabled')
        || object.?status.?veleroManagedClustersRestoreName.orValue('') != ''
      message: a Restore that syncs can be activated only in the phase Enabled
    - expression: "!has(object.spec.namespaceMapping) || object.spec.namespaceMapping.all(from, !object.spec.namespaceMapping[from].matches('^(default|openshift|kube-.*|openshift-.*)$'))"
      message: namespaceMapping must not lead to a namespace of the platform
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: restores}
spec: {policyName: restores, validationActions: [Deny]}
