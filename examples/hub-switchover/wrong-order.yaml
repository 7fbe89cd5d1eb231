# This run must fail: it creates a Restore that syncs and activates at once. A hub accepts the activation only after the first sync.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: wrong-order, namespace: hub-soak}
spec:
  serviceAccountName: switchover
  cycles: 1
  clusters: [{name: hub-b, kubeconfigSecretRef: {name: hub-b}}]
  phases:
    - name: activation
      steps:
        - name: restore
          resource:
            cluster: hub-b
            manifest:
              apiVersion: cluster.open-cluster-management.io/v1beta1
              kind: Restore
              metadata: {namespace: open-cluster-management-backup}
              spec:
                syncRestoreWithNewBackups: true
                cleanupBeforeRestore: CleanupRestored
                veleroManagedClustersBackupName: latest
                veleroCredentialsBackupName: latest
                veleroResourcesBackupName: latest
            successCondition: object.status.phase == 'Finished'
            failureCondition: object.status.phase == 'FinishedWithErrors'
