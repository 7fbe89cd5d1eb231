# Phases, faults and monitors of a switchover between two management hubs.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata:
  name: hub-switchover
  namespace: hub-soak
spec:
  parameters:
    - {name: method, default: passive, enum: [passive, full], description: "Restore method. `passive` requires that the other hub already has most of the data"}
    - {name: oldHubAction, default: secondary, enum: [secondary, decommission], description: "Whether the old hub becomes the secondary one, or its clusters are deleted"}
    - {name: faultTime, type: Duration, default: 30s, maximum: 5m, description: "Duration of the faults"}
  runSpec:
    cycleTimeout: 30m
    failurePolicy: {maxFailures: 5, maxConsecutiveFailures: 2}
    failureRules:
      # On real hubs, 7 of 46 restores ended with errors, and succeeded after a retry.
      - {when: "failure.reason == 'ConditionFailed' && failure.message.endsWith('status.phase is FinishedWithErrors')", class: Transient}
    criteria: {minSuccessRate: "0.95"}
    mutex: {name: hubs}
    phases:
      - name: preflight
        timeout: 5m
        steps:
          # Brings both hubs into the state that their roles require. This changes something only after a failed cycle.
          - name: set-hub-roles
            parallel:
              - {name: primary-backups, patch: {cluster: primary, objectRef: &schedule {apiVersion: cluster.open-cluster-management.io/v1beta1, kind: BackupSchedule, name: schedule, namespace: open-cluster-management-backup}, patch: {spec: {paused: false}}}}
              - {name: secondary-backups, patch: {cluster: secondary, objectRef: *schedule, patch: {spec: {paused: true}}}}
              - {name: primary-observability, scale: {cluster: primary, objectRef: &api {apiVersion: apps/v1, kind: Deployment, name: observatorium-api, namespace: open-cluster-management-observability}, replicas: 2}}
              - {name: secondary-observability, scale: {cluster: secondary, objectRef: *api, replicas: 0}}
              - {name: primary-cluster-1, patch: &accepted {cluster: primary, objectRef: &cluster-1 {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, name: cluster-1}, patch: {spec: {hubAcceptsClient: true}}}}
              - {name: primary-cluster-2, patch: {<<: *accepted, objectRef: &cluster-2 {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, name: cluster-2}}}
              - {name: primary-cluster-3, patch: {<<: *accepted, objectRef: &cluster-3 {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, name: cluster-3}}}
              # `apply` instead of `patch`, because the clusters do not exist on a decommissioned hub.
              - {name: secondary-cluster-1, apply: &unaccepted {cluster: secondary, deleteAfter: Never, force: true, manifest: {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, metadata: {name: cluster-1}, spec: {hubAcceptsClient: false}}}}
              - {name: secondary-cluster-2, apply: {<<: *unaccepted, manifest: {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, metadata: {name: cluster-2}, spec: {hubAcceptsClient: false}}}}
              - {name: secondary-cluster-3, apply: {<<: *unaccepted, manifest: {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, metadata: {name: cluster-3}, spec: {hubAcceptsClient: false}}}}
          - name: backups-enabled
            wait:
              cluster: primary
              objectRef: *schedule
              successCondition: "object.status.phase == 'Enabled' && object.status.backups >= 1"
              failureCondition: "object.?status.?phase.orValue('') == 'FailedValidation'"
          - name: secondary-paused
            wait: {cluster: secondary, objectRef: *schedule, successCondition: "object.status.phase == 'Paused'"}
          - name: restore-operator
            wait: &restores-possible
              cluster: secondary
              objectRef: &velero {apiVersion: apps/v1, kind: Deployment, name: velero, namespace: open-cluster-management-backup}
              successCondition: "object.spec.replicas > 0 && ready(object)"
          - name: clusters-available
            parallel:
              - {name: cluster-1, wait: &available {cluster: primary, objectRef: *cluster-1, successCondition: "object.status.conditions.exists(c, c.type == 'ManagedClusterConditionAvailable' && c.status == 'True')"}}
              - {name: cluster-2, wait: {<<: *available, objectRef: *cluster-2}}
              - {name: cluster-3, wait: {<<: *available, objectRef: *cluster-3}}
      - name: primary-prep
        timeout: 5m
        steps:
          - name: pause-backup
            patch: {cluster: primary, objectRef: *schedule, patch: {spec: {paused: true}}}
          - name: paused
            wait: {cluster: primary, objectRef: *schedule, successCondition: "object.status.phase == 'Paused'"}
            outputs: [{name: backup, value: "object.status.lastBackup"}]
          - name: observability-down
            scale: {cluster: primary, objectRef: *api, replicas: 0}
      - name: activation
        timeout: 15m
        steps:
          - name: restore
            retry: {limit: 3, backoff: 2s, when: "failure.class == 'Transient'"}
            resource:
              cluster: secondary
              manifest:
                apiVersion: cluster.open-cluster-management.io/v1beta1
                kind: Restore
                metadata: {namespace: open-cluster-management-backup}
                spec:
                  veleroManagedClustersBackupName: latest
                  veleroCredentialsBackupName: latest
                  veleroResourcesBackupName: latest
                  cleanupBeforeRestore: CleanupRestored
                  syncRestoreWithNewBackups: "${params.method == 'passive'}"
              successCondition: "object.status.phase == 'Finished'"
              failureCondition: "object.status.phase in ['FinishedWithErrors', 'Error']"
              deleteAfter: Cycle
            outputs: [{name: backup, value: "object.status.restoredBackup"}]
          - name: release-clusters
            parallel:
              - {name: cluster-1, patch: &release {cluster: primary, objectRef: *cluster-1, patch: {spec: {hubAcceptsClient: false}}}}
              - {name: cluster-2, patch: {<<: *release, objectRef: *cluster-2}}
              - {name: cluster-3, patch: {<<: *release, objectRef: *cluster-3}}
          - name: activate
            parallel:
              - {name: cluster-1, patch: &accept {cluster: secondary, objectRef: *cluster-1, patch: {spec: {hubAcceptsClient: true}}}}
              - {name: cluster-2, patch: {<<: *accept, objectRef: *cluster-2}}
              - {name: cluster-3, patch: {<<: *accept, objectRef: *cluster-3}}
      - name: post-activation
        timeout: 15m
        steps:
          - &clusters-connected
            name: clusters-connected
            parallel:
              - {name: cluster-1, wait: {<<: *available, cluster: secondary}}
              - {name: cluster-2, wait: {<<: *available, cluster: secondary, objectRef: *cluster-2}}
              - {name: cluster-3, wait: {<<: *available, cluster: secondary, objectRef: *cluster-3}}
          - name: observability-up
            scale: {cluster: secondary, objectRef: *api, replicas: 2}
          - name: observability-ready
            wait: &observability-ready
              cluster: secondary
              objectRef: &observability {apiVersion: observability.open-cluster-management.io/v1beta2, kind: MultiClusterObservability, name: observability}
              successCondition: ready(object)
          - name: enable-backup
            patch: {cluster: secondary, objectRef: *schedule, patch: {spec: {paused: false}}}
      - name: finalization
        timeout: 20m
        steps:
          - name: backup-created
            wait: {cluster: secondary, objectRef: *schedule, successCondition: "object.status.phase == 'Enabled' && object.status.backups >= 1"}
          # Deletes the clusters only from a decommissioned hub. For other hubs, the steps delete `none`, which does not exist.
          - name: delete-clusters
            parallel:
              - {name: cluster-1, delete: {cluster: primary, objectRef: {<<: *cluster-1, name: "${params.oldHubAction == 'decommission' ? 'cluster-1' : 'none'}"}}}
              - {name: cluster-2, delete: {cluster: primary, objectRef: {<<: *cluster-1, name: "${params.oldHubAction == 'decommission' ? 'cluster-2' : 'none'}"}}}
              - {name: cluster-3, delete: {cluster: primary, objectRef: {<<: *cluster-1, name: "${params.oldHubAction == 'decommission' ? 'cluster-3' : 'none'}"}}}
          - name: clusters-released
            parallel:
              - {name: cluster-1, wait: &released {cluster: primary, objectRef: *cluster-1, successCondition: "params.oldHubAction == 'decommission' ? object == null : object.status.conditions.exists(c, c.type == 'ManagedClusterConditionAvailable' && c.status == 'Unknown')"}}
              - {name: cluster-2, wait: {<<: *released, objectRef: *cluster-2}}
              - {name: cluster-3, wait: {<<: *released, objectRef: *cluster-3}}
      # Verifies that all faults are reverted and no data was lost.
      - name: validation
        timeout: 10m
        steps:
          - {name: restore-operator-ready, wait: *restores-possible}
          - {name: observability-recovered, wait: *observability-ready}
          - *clusters-connected
          - name: nothing-lost
            wait:
              cluster: secondary
              objectRef: *schedule
              # The restored backup is the last one of the old hub, and the new hub has created another one since.
              successCondition: >-
                !object.spec.paused && object.status.phase == 'Enabled'
                && steps.restore.outputs.backup == steps.paused.outputs.backup
                && object.status.lastBackup > steps.paused.outputs.backup
    injections:
      - name: delay-restore
        phase: activation
        cycleInterval: 3                     # with an odd number, the fault affects both hubs in turn
        cluster: secondary
        template:
          target: *velero
          scale: {replicas: 0}
          duration: "${params.faultTime}"
      - name: random
        phase: activation
        probability: "0.25"
        initialDelay: 500ms                  # lets delay-restore start first
        cluster: secondary
        template:
          alternatives:
            # If delay-restore has scaled the Deployment down, this injection is skipped.
            - {name: restore-operator-down, target: {<<: *velero, filter: object.spec.replicas > 0}, scale: {replicas: 0}}
            - {name: restore-pod-killed, target: {kind: Pod, namespace: open-cluster-management-backup, selector: {matchLabels: {app: velero}}}, podKill: {}}
          duration: "${params.faultTime}"
          onNoTarget: Skip
      # The new hub starts backups and observability just before this phase.
      - name: pause-backup
        phase: finalization
        cycleInterval: 5
        cluster: secondary
        template:
          target: *schedule
          patch: {patch: {spec: {paused: true}}}
          duration: "${params.faultTime}"
      - name: kill-observability-pod
        phase: finalization
        cycleInterval: 3
        cluster: secondary
        template:
          target: {kind: Pod, namespace: open-cluster-management-observability, selector: {matchLabels: {app: observatorium-api}}}
          podKill: {}
          recovery:
            objectRef: *observability
            successCondition: ready(object)
    monitors:
      - name: restore-operator
        cluster: secondary
        resource: *velero
        value: "object.?status.?readyReplicas.orValue(0)"
        alerts: [{name: RestoreOperatorDown, when: "value < 1", severity: Critical}]
      - name: restores
        cluster: secondary
        resource: {apiVersion: cluster.open-cluster-management.io/v1beta1, kind: Restore, namespace: open-cluster-management-backup}
        alerts: [{name: RestoreFailed, when: "object.status.phase in ['FinishedWithErrors', 'Error']"}]
      - name: observability
        cluster: secondary
        podHealth: {namespace: open-cluster-management-observability, selector: {matchLabels: {app: observatorium-api}}}
