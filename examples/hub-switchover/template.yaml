# Phases, faults and monitors of a switchover between two management hubs. Each cycle activates the hub with the role `secondary`.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata:
  name: hub-switchover
  namespace: hub-soak
spec:
  parameters:
    - {name: method, default: passive, enum: [passive, full], description: "Whether to activate the passive Restore, or to restore everything again"}
    - {name: oldHubAction, default: secondary, enum: [secondary, decommission, none], description: "Whether the old hub gets a passive Restore, is removed, or stays as it is"}
    - {name: fault, default: none, enum: [none, pause-backup, delay-restore, kill-observability-pod, random], description: "Fault of each cycle"}
    - {name: faultPhase, default: activation, enum: [primary-prep, activation, post-activation, finalization], description: "Phase at whose start the fault is injected"}
    - {name: faultTime, type: Duration, default: 30s, maximum: 5m, description: "Duration of the faults"}
    - {name: clusterLabel, default: name, description: "Label that the tested ManagedClusters have. All of them have `name`"}
    - {name: dataNamespace, default: hub-data, description: "Namespace whose credentials and policies must survive each cycle"}
    - {name: schedule, default: schedule-acm, description: "Name of the BackupSchedule on both hubs"}
    - {name: restore, default: restore-acm-passive-sync, description: "Name of the passive Restore on both hubs"}
  runSpec:
    cycleTimeout: 90m
    cleanupTimeout: 60m
    failurePolicy: {maxFailures: 5, maxConsecutiveFailures: 2}
    failureRules:
      # The hub refuses the activation while the passive Restore processes a backup.
      - {when: "failure.reason == 'AdmissionDenied' && failure.message.contains('restore')", class: Transient}
    criteria:
      minSuccessRate: "0.95"
      checks: [{name: transient-failures, metric: cycles, statistic: TransientFailureRate, max: 14.9%}]
    mutex: {name: hubs}
    snapshots:
      - {cluster: primary, <<: &hub {apiVersion: operator.open-cluster-management.io/v1, kind: MultiClusterHub, name: multiclusterhub, namespace: open-cluster-management}}
      - {cluster: primary, <<: &platform {apiVersion: config.openshift.io/v1, kind: ClusterVersion, name: version}}
      - {cluster: secondary, <<: *hub}
      - {cluster: secondary, <<: *platform}
    phases:
      - name: preflight
        timeout: 15m
        steps:
          - name: hub-exists
            assert:
              conditions: [{expression: "params.oldHubAction != 'decommission' || run.succeeded == 0", message: "the other hub was decommissioned; set cycles to 1"}]
          - name: product
            wait: &hub-healthy {cluster: primary, objectRef: *hub, successCondition: "object.status.phase == 'Running'"}
            outputs: [{name: version, value: object.status.currentVersion}]
          - name: same-product
            wait:
              cluster: secondary
              objectRef: *hub
              successCondition: object.status.phase == 'Running' && object.status.currentVersion == steps.product.outputs.version
              failureCondition: object.status.currentVersion != steps.product.outputs.version
          - name: platforms
            parallel:
              - name: primary
                wait: {cluster: primary, objectRef: *platform, successCondition: object != null}
                outputs: &platform-outputs [{name: id, value: object.spec.clusterID}, {name: version, value: object.status.desired.version}]
              - {name: secondary, wait: {cluster: secondary, objectRef: *platform, successCondition: object != null}, outputs: *platform-outputs}
          - name: storages
            list: {cluster: primary, apiVersion: velero.io/v1, kind: BackupStorageLocation, namespace: open-cluster-management-backup}
          - name: has-storage
            assert: {conditions: [{expression: steps.storages.outputs.count > 0, message: the active hub has no BackupStorageLocation}]}
          - name: storage-available
            parallel:
              - name: primary
                wait: &storage-available
                  cluster: primary
                  objectRef: {apiVersion: velero.io/v1, kind: BackupStorageLocation, namespace: open-cluster-management-backup, name: "${steps.storages.outputs.names.split(',')[0]}"}
                  successCondition: object.status.phase == 'Available'
              - {name: secondary, wait: {<<: *storage-available, cluster: secondary}}
          - name: schedule
            wait:
              cluster: primary
              objectRef: &schedule {apiVersion: cluster.open-cluster-management.io/v1beta1, kind: BackupSchedule, name: "${params.schedule}", namespace: open-cluster-management-backup}
              successCondition: object.status.phase == 'Enabled' && object.spec.useManagedServiceAccount
              failureCondition: object == null || !object.spec.?useManagedServiceAccount.orValue(false)
            outputs: [{name: cron, value: object.spec.veleroSchedule}, {name: ttl, value: "object.spec.?veleroTtl.orValue('720h')"}]
          - name: backups
            list: &backups
              cluster: primary
              apiVersion: velero.io/v1
              kind: Backup
              namespace: open-cluster-management-backup
              limit: 64
              selector:
                matchLabels:
                  velero.io/schedule-name: acm-managed-clusters-schedule
                  cluster.open-cluster-management.io/backup-cluster: "${steps['platforms/primary'].outputs.id}"
          - name: backup
            wait:
              cluster: primary
              # Names end with the time of the backup.
              objectRef: &backup {apiVersion: velero.io/v1, kind: Backup, namespace: open-cluster-management-backup, name: "${steps.backups.outputs.names.split(',').sort().reverse()[0]}"}
              successCondition: object.status.phase == 'Completed'
              failureCondition: object.status.phase.contains('Failed')
            outputs: [{name: startedAt, value: object.status.startTimestamp}]
          - name: clusters
            list: &clusters
              cluster: primary
              apiVersion: cluster.open-cluster-management.io/v1
              kind: ManagedCluster
              selector:
                matchExpressions:
                  - {key: "${params.clusterLabel}", operator: Exists}
                  - {key: local-cluster, operator: NotIn, values: ["true"]}
          - name: has-clusters
            assert: {conditions: [{expression: steps.clusters.outputs.count > 0, message: "no ManagedCluster has the label ${params.clusterLabel}"}]}
          - name: credentials
            list: &credentials
              cluster: primary
              apiVersion: v1
              kind: Secret
              namespace: "${params.dataNamespace}"
              limit: 64
              selector: {matchExpressions: [{key: cluster.open-cluster-management.io/backup, operator: Exists}]}
          - name: resources
            list: &resources {cluster: primary, apiVersion: policy.open-cluster-management.io/v1, kind: Policy, namespace: "${params.dataNamespace}", limit: 64}
          - name: has-data
            assert:
              conditions:
                - expression: steps.credentials.outputs.count + steps.resources.outputs.count > 0
                  message: "${params.dataNamespace} has no Policy and no Secret with the label for backups; set dataNamespace"
          - name: cluster-in-backup
            forEach: {step: clusters}
            wait:
              <<: &connected
                cluster: primary
                objectRef: &cluster {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster, name: "${item}"}
                successCondition: "['ManagedClusterJoined', 'ManagedClusterConditionAvailable'].all(t, object.status.conditions.exists(c, c.type == t && c.status == 'True'))"
              failureCondition: timestamp(object.metadata.creationTimestamp) > timestamp(steps.backup.outputs.startedAt)
          # Without preserveOnDelete, Hive destroys a cluster when the old hub is removed.
          - name: preserve-on-delete
            when: params.oldHubAction == 'decommission'
            forEach: {step: clusters}
            wait:
              cluster: primary
              objectRef: {apiVersion: hive.openshift.io/v1, kind: ClusterDeployment, name: "${item}", namespace: "${item}"}
              successCondition: object == null || object.spec.?preserveOnDelete.orValue(false)
              failureCondition: object != null && !object.spec.?preserveOnDelete.orValue(false)
          - name: observability
            wait:
              cluster: primary
              objectRef: &api {apiVersion: apps/v1, kind: Deployment, name: observability-observatorium-api, namespace: open-cluster-management-observability}
              successCondition: object.spec.replicas > 0 && ready(object)
            outputs:
              - {name: replicas, value: object.spec.replicas}
              # Expressions have no random numbers, so `random` mixes the seed of the run with the cycle.
              - name: fault
                value: "params.fault != 'random' ? params.fault : ['pause-backup', 'delay-restore', 'kill-observability-pod'][(run.seed % 1009 + cycle.number * cycle.number * 617) % 1009 % 3]"
          - name: start-sync
            when: params.method == 'passive' && params.oldHubAction == 'none' && run.succeeded > 0
            apply: &passive-restore
              cluster: secondary
              deleteAfter: Never
              manifest:
                apiVersion: cluster.open-cluster-management.io/v1beta1
                kind: Restore
                metadata: {name: "${params.restore}", namespace: open-cluster-management-backup}
                spec:
                  syncRestoreWithNewBackups: true
                  cleanupBeforeRestore: CleanupRestored
                  veleroManagedClustersBackupName: skip
                  veleroCredentialsBackupName: latest
                  veleroResourcesBackupName: latest
          # The Restore can be missing or `Running` for a while, so this step waits.
          - name: in-sync
            when: params.method == 'passive' || params.oldHubAction == 'secondary'
            wait: &in-sync
              cluster: secondary
              objectRef: &restore {apiVersion: cluster.open-cluster-management.io/v1beta1, kind: Restore, name: "${params.restore}", namespace: open-cluster-management-backup}
              successCondition: object.status.phase == 'Enabled' && object.spec.syncRestoreWithNewBackups
              failureCondition: object.status.phase.startsWith('Finished')

      - name: primary-prep
        timeout: 10m
        steps:
          - name: pause-backups
            patch: {cluster: primary, objectRef: *schedule, patch: {spec: {paused: true}}}
          - name: paused
            wait: {cluster: primary, objectRef: *schedule, successCondition: "object.status.phase == 'Paused'"}
          # Otherwise, the old hub would import the clusters again.
          - name: disable-import
            forEach: {step: clusters}
            patch: &disable-import {cluster: primary, objectRef: *cluster, patch: {metadata: {annotations: {import.open-cluster-management.io/disable-auto-import: ""}}}}
          - name: stop-observability
            parallel:
              - name: compactor
                scale: &stop-compactor
                  cluster: primary
                  objectRef: &compactor {apiVersion: apps/v1, kind: StatefulSet, name: observability-thanos-compact, namespace: open-cluster-management-observability}
                  replicas: 0
              - {name: api, scale: {cluster: primary, objectRef: *api, replicas: 0}}

      - name: activation
        timeout: 45m
        steps:
          - name: activate
            when: params.method == 'passive'
            retry: {limit: 8, backoff: 2s, when: failure.class == 'Transient'}
            patch: {cluster: secondary, objectRef: *restore, patch: {spec: {veleroManagedClustersBackupName: latest}}}
          - name: stop-sync
            when: params.method == 'full'
            delete: {cluster: secondary, objectRef: *restore}
          - name: restore-all
            when: params.method == 'full'
            apply: &full-restore
              cluster: secondary
              deleteAfter: Never
              manifest:
                apiVersion: cluster.open-cluster-management.io/v1beta1
                kind: Restore
                metadata: {name: "${params.restore}", namespace: open-cluster-management-backup}
                spec:
                  cleanupBeforeRestore: CleanupRestored
                  veleroManagedClustersBackupName: latest
                  veleroCredentialsBackupName: latest
                  veleroResourcesBackupName: latest
          - name: restored
            timeout: 30m
            wait: &restored
              cluster: secondary
              objectRef: *restore
              successCondition: >-
                object.status.?veleroManagedClustersRestoreName.orValue('') != '' && (object.status.phase == 'Finished'
                || object.status.phase == 'FinishedWithErrors' && size(object.status.messages) > 0 && object.status.messages.all(m, m.contains('already available')))
              failureCondition: >-
                object.status.phase == 'FinishedWithErrors'
                && (!has(object.status.messages) || object.status.messages.exists(m, !m.contains('already available')))

      - name: post-activation
        timeout: 20m
        steps:
          - name: enable-import
            forEach: {step: clusters}
            # `kubectl apply` would drop a null outside of an expression.
            patch: &enable-import {cluster: secondary, objectRef: *cluster, patch: {metadata: {annotations: "${ {'import.open-cluster-management.io/disable-auto-import': null} }"}}}
          - name: connected
            forEach: {step: clusters}
            wait: {<<: *connected, cluster: secondary}
          - {name: clusters-now, list: {<<: *clusters, cluster: secondary}}
          - {name: credentials-now, list: {<<: *credentials, cluster: secondary}}
          - {name: resources-now, list: {<<: *resources, cluster: secondary}}
          - name: data-intact
            assert: &data-intact
              conditions:
                - expression: steps['clusters-now'].outputs.names == steps.clusters.outputs.names
                  message: "the hub has the clusters [${steps['clusters-now'].outputs.names}] instead of [${steps.clusters.outputs.names}]"
                - expression: steps['credentials-now'].outputs.names == steps.credentials.outputs.names
                  message: "the hub has the credentials [${steps['credentials-now'].outputs.names}] instead of [${steps.credentials.outputs.names}]"
                - expression: steps['resources-now'].outputs.names == steps.resources.outputs.names
                  message: "the hub has the resources [${steps['resources-now'].outputs.names}] instead of [${steps.resources.outputs.names}]"
          - name: restart-api
            patch: {cluster: secondary, objectRef: *api, patch: {spec: {template: {metadata: {annotations: {soak.dev/restarted-by: "${run.uid}-${run.attempt}-${cycle.number}"}}}}}}
          - name: start-observability
            parallel:
              - {name: compactor, scale: &start-compactor {cluster: secondary, objectRef: *compactor, replicas: 1}}
              - {name: api, scale: &start-api {cluster: secondary, objectRef: *api, replicas: "${steps.observability.outputs.replicas}"}}
          - name: api-restarted
            wait: {cluster: secondary, objectRef: *api, successCondition: ready(object)}

      - name: finalization
        timeout: 30m
        steps:
          # A BackupSchedule fails its validation while a Restore is active.
          - name: delete-restore
            delete: {cluster: secondary, objectRef: *restore}
          # An old BackupSchedule would report a `BackupCollision`.
          - name: delete-schedule
            delete: {cluster: secondary, objectRef: *schedule}
          - name: create-schedule
            apply: &new-schedule
              cluster: secondary
              deleteAfter: Never
              manifest:
                apiVersion: cluster.open-cluster-management.io/v1beta1
                kind: BackupSchedule
                metadata: {name: "${params.schedule}", namespace: open-cluster-management-backup}
                spec: {veleroSchedule: "${steps.schedule.outputs.cron}", veleroTtl: "${steps.schedule.outputs.ttl}", useManagedServiceAccount: true}
          - name: enabled
            wait: &enabled
              cluster: secondary
              objectRef: *schedule
              successCondition: object.status.phase == 'Enabled'
              failureCondition: object.status.phase in ['Failed', 'BackupCollision']
            outputs: &created-at [{name: createdAt, value: object.metadata.creationTimestamp}]
          - name: new-backups
            list:
              <<: *backups
              cluster: secondary
              selector:
                matchLabels:
                  velero.io/schedule-name: acm-managed-clusters-schedule
                  cluster.open-cluster-management.io/backup-cluster: "${steps['platforms/secondary'].outputs.id}"
          - name: new-backup
            wait: &new-backup
              cluster: secondary
              objectRef: {<<: *backup, name: "${steps['new-backups'].outputs.names.split(',').sort().reverse()[0]}"}
              successCondition: object.status.phase == 'Completed' && timestamp(object.metadata.creationTimestamp) >= timestamp(steps.enabled.outputs.createdAt)
              failureCondition: object.status.phase.contains('Failed')
          - name: hub-healthy
            wait: {<<: *hub-healthy, cluster: secondary}
          - name: sync-old-hub
            when: params.oldHubAction == 'secondary'
            apply: {<<: *passive-restore, cluster: primary}
          - name: old-hub-in-sync
            when: params.oldHubAction == 'secondary'
            wait: {<<: *in-sync, cluster: primary}
          - name: remove-observability
            when: params.oldHubAction == 'decommission'
            delete: {cluster: primary, objectRef: {apiVersion: observability.open-cluster-management.io/v1beta2, kind: MultiClusterObservability, name: observability}}
          - name: remove-cluster
            when: params.oldHubAction == 'decommission'
            forEach: {step: clusters}
            delete: {cluster: primary, objectRef: *cluster}
          - name: remove-hub
            when: params.oldHubAction == 'decommission'
            delete: {cluster: primary, objectRef: *hub}

      # After a failure, the roles stay as they were, so this phase activates the primary hub again. A hub that is partly removed stays passive.
      - name: rollback
        finally: true
        when: >-
          phases['primary-prep'].attempt > 0 && phases.finalization.outcome != 'Succeeded'
          && steps['remove-observability'].attempt == 0
        steps:
          - {name: stop-new-backups, delete: {cluster: secondary, objectRef: *schedule}}
          - {name: stop-new-restore, delete: {cluster: secondary, objectRef: *restore}}
          - {name: stop-new-compactor, scale: {<<: *stop-compactor, cluster: secondary}}
          - {name: moved, list: {<<: *clusters, cluster: secondary}}
          - {name: release, forEach: {step: moved}, patch: {<<: *disable-import, cluster: secondary}}
          - {name: accept, forEach: {step: clusters}, patch: {<<: *enable-import, cluster: primary}}
          - {name: stop-old-backups, delete: {cluster: primary, objectRef: *schedule}}
          - {name: stop-old-sync, delete: {cluster: primary, objectRef: *restore}}
          - {name: restore-back, when: phases.activation.attempt > 0, apply: {<<: *full-restore, cluster: primary}}
          - {name: restored-back, when: phases.activation.attempt > 0, timeout: 30m, wait: {<<: *restored, cluster: primary}}
          - {name: finish-restore, delete: {cluster: primary, objectRef: *restore}}
          - {name: resume-backups, apply: {<<: *new-schedule, cluster: primary}}
          - {name: resume-compactor, scale: {<<: *start-compactor, cluster: primary}}
          - {name: resume-api, scale: {<<: *start-api, cluster: primary}}
          - {name: enabled, timeout: 5m, wait: {<<: *enabled, cluster: primary}, outputs: *created-at}
          - {name: new-backups, list: *backups}
          - {name: new-backup, timeout: 20m, wait: {<<: *new-backup, cluster: primary}}
          - {name: resume-sync, apply: *passive-restore}
          - {name: verify-cluster, forEach: {step: clusters}, timeout: 10m, wait: *connected}
          - {name: clusters-now, list: *clusters}
          - {name: credentials-now, list: *credentials}
          - {name: resources-now, list: *resources}
          - {name: data-intact-again, assert: *data-intact}
          - {name: verify-secondary, timeout: 15m, wait: *in-sync}

    injections:
      # The steps pause and resume the BackupSchedule themselves, so this fault stops the program that writes the backups.
      - name: pause-backup
        when: steps.observability.outputs.fault == 'pause-backup'
        phase: "${params.faultPhase}"
        cluster: primary
        template: &stop-velero
          target: {apiVersion: apps/v1, kind: Deployment, name: velero, namespace: open-cluster-management-backup}
          scale: {replicas: 0}
          duration: "${params.faultTime}"
      - name: delay-restore
        when: steps.observability.outputs.fault == 'delay-restore'
        phase: "${params.faultPhase}"
        cluster: secondary
        template: *stop-velero
      - name: kill-observability-pod
        when: steps.observability.outputs.fault == 'kill-observability-pod'
        phase: "${params.faultPhase}"
        cluster: secondary
        template:
          target: {kind: Pod, namespace: open-cluster-management-observability, selector: {matchLabels: {app.kubernetes.io/name: thanos-query}}}
          podKill: {}

    monitors:
      - &cluster-monitor
        name: primary-clusters
        cluster: primary
        resource: {apiVersion: cluster.open-cluster-management.io/v1, kind: ManagedCluster}
        alerts:
          # A hub that has handed a cluster over no longer reaches it.
          - name: ClusterUnavailable
            when: >-
              !('import.open-cluster-management.io/disable-auto-import' in object.metadata.?annotations.orValue({}))
              && !object.?status.?conditions.orValue([]).exists(c, c.type == 'ManagedClusterConditionAvailable' && c.status == 'True')
            for: 5m
            severity: Critical
      - {<<: *cluster-monitor, name: secondary-clusters, cluster: secondary}
      - &backup-monitor
        name: primary-backups
        cluster: primary
        resource: {apiVersion: cluster.open-cluster-management.io/v1beta1, kind: BackupSchedule, namespace: open-cluster-management-backup}
        alerts: [{name: BackupFailing, when: "!(object.?status.?phase.orValue('') in ['Enabled', 'Paused'])", for: 10m, severity: Critical}]
      - {<<: *backup-monitor, name: secondary-backups, cluster: secondary}
      - name: restores
        cluster: secondary
        resource: {apiVersion: cluster.open-cluster-management.io/v1beta1, kind: Restore, namespace: open-cluster-management-backup}
        alerts: [{name: RestoreStalled, when: "!(object.?status.?phase.orValue('') in ['Enabled', 'Finished', 'FinishedWithErrors'])", for: 15m, severity: Critical}]
