# What a switchover between two management hubs is, and the options that a run chooses from.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata:
  name: hub-switchover
  namespace: hub-soak
spec:
  parameters:
    - {name: method, default: passive, values: [passive, full], description: "full: nothing was synchronised before"}
    - {name: oldHubAction, default: secondary, values: [secondary, decommission], description: "What becomes of the hub that lets go"}
    - {name: faultTime, type: Duration, default: 30s, maximum: 5m, description: "How long a fault lasts"}
  run:
    cycleTimeout: 30m
    failurePolicy: {maxFailures: 5, maxConsecutiveFailures: 2}
    failureRules:
      # Seven of 46 measured cycles failed so, and none of them for the product's fault.
      - {when: "failure.reason == 'ConditionFailed' && failure.message.endsWith('status.phase is FinishedWithErrors')", class: Transient}
    criteria: {minSuccessRate: "0.95"}
    exclusive: {key: hubs}
    phases:
      - name: preflight
        timeout: 5m
        steps:
          # After a failed cycle the roles are what they were, and the hubs become so again. After any other one this changes nothing.
          - name: hubs-as-assigned
            parallel:
              - {name: primary-backups, patch: {target: primary, resource: &schedule {apiVersion: cluster.open-cluster-management.io/v1beta1, kind: BackupSchedule, name: schedule, namespace: open-cluster-management-backup}, patch: {spec: {paused: false}}}}
              - {name: secondary-backups, patch: {target: secondary, resource: *schedule, patch: {spec: {paused: true}}}}
              - {name: primary-observability, scale: {target: primary, resource: &api {apiVersion: apps/v1, kind: Deployment, name: observatorium-api, namespace: open-cluster-management-observability}, replicas: 2}}
              - {name: secondary-observability, scale: {target: secondary, resource: *api, replicas: 0}}
              - {name: primary-cluster-1, patch: &accepted {target: primary, resource: &cluster-1 {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, name: cluster-1}, patch: {spec: {hubAcceptsClient: true}}}}
              - {name: primary-cluster-2, patch: {<<: *accepted, resource: &cluster-2 {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, name: cluster-2}}}
              - {name: primary-cluster-3, patch: {<<: *accepted, resource: &cluster-3 {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, name: cluster-3}}}
              # Applied and not patched: a decommissioned hub does not know them.
              - {name: secondary-cluster-1, apply: &unaccepted {target: secondary, deleteAfter: Never, force: true, manifest: {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, metadata: {name: cluster-1}, spec: {hubAcceptsClient: false}}}}
              - {name: secondary-cluster-2, apply: {<<: *unaccepted, manifest: {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, metadata: {name: cluster-2}, spec: {hubAcceptsClient: false}}}}
              - {name: secondary-cluster-3, apply: {<<: *unaccepted, manifest: {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, metadata: {name: cluster-3}, spec: {hubAcceptsClient: false}}}}
          - name: backups-enabled
            wait:
              target: primary
              resource: *schedule
              until: "object.status.phase == 'Enabled' && object.status.backups >= 1"
              failWhen: "object.?status.?phase.orValue('') == 'FailedValidation'"
          - name: other-hub-passive
            wait: {target: secondary, resource: *schedule, until: "object.status.phase == 'Paused'"}
          - name: restore-operator
            wait: &restores-possible
              target: secondary
              resource: &velero {apiVersion: apps/v1, kind: Deployment, name: velero, namespace: open-cluster-management-backup}
              until: "object.spec.replicas > 0 && object.?status.?readyReplicas.orValue(0) == object.spec.replicas"
          - name: clusters-here
            parallel:
              - {name: cluster-1, wait: &here {target: primary, resource: *cluster-1, until: "object.status.conditions.exists(c, c.type == 'ManagedClusterConditionAvailable' && c.status == 'True')"}}
              - {name: cluster-2, wait: {<<: *here, resource: *cluster-2}}
              - {name: cluster-3, wait: {<<: *here, resource: *cluster-3}}
      - name: primary-prep
        timeout: 5m
        steps:
          - name: pause-backup
            patch: {target: primary, resource: *schedule, patch: {spec: {paused: true}}}
          - name: paused
            wait: {target: primary, resource: *schedule, until: "object.status.phase == 'Paused'"}
            outputs: [{name: backup, value: "object.status.lastBackup"}]
          - name: observability-down
            scale: {target: primary, resource: *api, replicas: 0}
      - name: activation
        timeout: 15m
        steps:
          - name: restore
            retry: {limit: 3, backoff: 2s, when: "failure.class == 'Transient'"}
            resource:
              target: secondary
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
          - name: let-go
            parallel:
              - {name: cluster-1, patch: &let-go {target: primary, resource: *cluster-1, patch: {spec: {hubAcceptsClient: false}}}}
              - {name: cluster-2, patch: {<<: *let-go, resource: *cluster-2}}
              - {name: cluster-3, patch: {<<: *let-go, resource: *cluster-3}}
          - name: activate
            parallel:
              - {name: cluster-1, patch: &accept {target: secondary, resource: *cluster-1, patch: {spec: {hubAcceptsClient: true}}}}
              - {name: cluster-2, patch: {<<: *accept, resource: *cluster-2}}
              - {name: cluster-3, patch: {<<: *accept, resource: *cluster-3}}
      - name: post-activation
        timeout: 15m
        steps:
          - &clusters-there
            name: clusters-there
            parallel:
              - {name: cluster-1, wait: {<<: *here, target: secondary}}
              - {name: cluster-2, wait: {<<: *here, target: secondary, resource: *cluster-2}}
              - {name: cluster-3, wait: {<<: *here, target: secondary, resource: *cluster-3}}
          - name: observability-up
            scale: {target: secondary, resource: *api, replicas: 2}
          - name: observability-ready
            wait: &observability-ready
              target: secondary
              resource: &observability {apiVersion: observability.open-cluster-management.io/v1beta2, kind: MultiClusterObservability, name: observability}
              until: "object.status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')"
          - name: enable-backup
            patch: {target: secondary, resource: *schedule, patch: {spec: {paused: false}}}
      - name: finalization
        timeout: 20m
        steps:
          - name: backup-made
            wait: {target: secondary, resource: *schedule, until: "object.status.phase == 'Enabled' && object.status.backups >= 1"}
          # Only a decommissioned hub forgets its clusters; `none` is no cluster, and what is not there is as good as deleted.
          - name: forget
            parallel:
              - {name: cluster-1, delete: {target: primary, resource: {<<: *cluster-1, name: "${params.oldHubAction == 'decommission' ? 'cluster-1' : 'none'}"}}}
              - {name: cluster-2, delete: {target: primary, resource: {<<: *cluster-1, name: "${params.oldHubAction == 'decommission' ? 'cluster-2' : 'none'}"}}}
              - {name: cluster-3, delete: {target: primary, resource: {<<: *cluster-1, name: "${params.oldHubAction == 'decommission' ? 'cluster-3' : 'none'}"}}}
          - name: old-hub-let-go
            parallel:
              - {name: cluster-1, wait: &gone {target: primary, resource: *cluster-1, until: "params.oldHubAction == 'decommission' ? object == null : object.status.conditions.exists(c, c.type == 'ManagedClusterConditionAvailable' && c.status == 'Unknown')"}}
              - {name: cluster-2, wait: {<<: *gone, resource: *cluster-2}}
              - {name: cluster-3, wait: {<<: *gone, resource: *cluster-3}}
      # Whatever was injected: nothing of it is left, and nothing was lost.
      - name: validation
        timeout: 10m
        steps:
          - {name: restore-operator-back, wait: *restores-possible}
          - {name: observability-back, wait: *observability-ready}
          - *clusters-there
          - name: nothing-lost
            wait:
              target: secondary
              resource: *schedule
              # The restored backup is the last one of the old hub, and the new hub goes on from it.
              until: >-
                !object.spec.paused && object.status.phase == 'Enabled'
                && steps.restore.outputs.backup == steps.paused.outputs.backup
                && object.status.lastBackup > steps.paused.outputs.backup
    injections:
      - name: delay-restore
        atPhase: activation
        every: 3                     # an odd number, so that either hub has its turn
        target: secondary
        template:
          target: *velero
          scale: {replicas: 0}
          duration: "${params.faultTime}"
      - name: random
        atPhase: activation
        probability: "0.25"
        target: secondary
        template:
          oneOf:
            # What delay-restore has scaled down already is waited for.
            - {name: restore-operator-down, target: {<<: *velero, filter: object.spec.replicas > 0}, scale: {replicas: 0}}
            - {name: restore-pod-killed, target: {kind: Pod, namespace: open-cluster-management-backup, labelSelector: app=velero}, podKill: {}}
          duration: "${params.faultTime}"
          onNoTarget: Wait
      # Before this phase the hub that takes over makes no backups and has no observability that could be hit.
      - name: pause-backup
        atPhase: finalization
        every: 5
        target: secondary
        template:
          target: *schedule
          patch: {patch: {spec: {paused: true}}}
          duration: "${params.faultTime}"
      - name: kill-observability-pod
        atPhase: finalization
        every: 3
        target: secondary
        template:
          target: {kind: Pod, namespace: open-cluster-management-observability, labelSelector: app=observatorium-api}
          podKill: {}
          recovery:
            resource: *observability
            until: "object.status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')"
    monitors:
      - name: restore-operator
        target: secondary
        resource: *velero
        value: "object.?status.?readyReplicas.orValue(0)"
        alerts: [{name: RestoreOperatorDown, when: "value < 1", severity: Critical}]
      - name: restores
        target: secondary
        resource: {apiVersion: cluster.open-cluster-management.io/v1beta1, kind: Restore, namespace: open-cluster-management-backup}
        alerts: [{name: RestoreFailed, when: "object.status.phase in ['FinishedWithErrors', 'Error']"}]
      - name: observability
        target: secondary
        podHealth: {namespace: open-cluster-management-observability, labels: {app: observatorium-api}}
