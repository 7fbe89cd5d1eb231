# Further objects of the hub that is passive at the start.
apiVersion: cluster.open-cluster-management.io/v1beta1
kind: Restore
metadata: {name: restore-acm-passive-sync, namespace: open-cluster-management-backup}
spec:
  syncRestoreWithNewBackups: true
  cleanupBeforeRestore: CleanupRestored
  veleroManagedClustersBackupName: skip
  veleroCredentialsBackupName: latest
  veleroResourcesBackupName: latest
