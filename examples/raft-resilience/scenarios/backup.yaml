# Each cycle writes keys, stores a snapshot with its digest, and restores it from the object store. Only the newest three snapshots remain.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: backup
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  cycles: 4
  mutex: {name: etcd3}
  phases:
    - name: backup
      steps:
        - name: write
          pod:
            image: localhost/etcd-ledger:1
            args: [write, &endpoints "--endpoints=etcd3-0,etcd3-1,etcd3-2", &ledger --ledger=/ledger/etcd3.jsonl, "--cycle=${cycle.number}", --count=200, --rate=200/s]
            template: &with-ledger
              spec:
                containers: [{name: step, envFrom: [{secretRef: {name: object-store}}], volumeMounts: [{name: ledger, mountPath: /ledger}]}]
                volumes: [{name: ledger, persistentVolumeClaim: {claimName: ledger}}]
        - {name: save, pod: {image: "localhost/raft-operations:1", args: [operations.backup, save], template: *with-ledger}}
        # Starts etcd from the snapshot in its own pod, and compares it with the ledger.
        - {name: restore, pod: {image: "localhost/raft-operations:1", args: [operations.backup, restore, *ledger], template: *with-ledger}}
        - {name: same-snapshot, assert: {conditions: [{expression: steps.restore.outputs.digest == steps.save.outputs.digest}]}}
  cleanup:
    - {name: delete-keys, pod: {image: "localhost/etcd-ledger:1", args: [verify, *endpoints, *ledger, --delete-verified], template: *with-ledger}}
  criteria:
    checks:
      - {name: keeps-three, metric: steps.save.outputs.snapshots, statistic: Max, min: 3, max: 3}
