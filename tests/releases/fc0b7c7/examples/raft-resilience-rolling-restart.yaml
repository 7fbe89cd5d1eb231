# The three members are restarted one after the other while writes go on. This is an update as any other, and no fault.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: rolling-restart
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  cycles: 1
  cycleTimeout: 12m
  parameters:
    - {name: endpoints, value: "etcd3-0.etcd3.raft-soak.svc:2379,etcd3-1.etcd3.raft-soak.svc:2379,etcd3-2.etcd3.raft-soak.svc:2379"}
    - {name: ledger, value: /ledger/etcd3.jsonl}
  phases:
    - name: before
      timeout: 5m
      steps:
        # Who leads, and where the Toxiproxy of each role is.
        - name: members
          pod: &members
            image: localhost/etcd-ledger:1
            args: [healthy, --endpoints, "${params.endpoints}", "--beside=-toxiproxy", --timeout, 160s]
            template: &with-ledger
              spec:
                automountServiceAccountToken: false
                containers:
                  - name: step
                    imagePullPolicy: Never
                    volumeMounts: [{name: ledger, mountPath: /ledger}]
                volumes:
                  - {name: ledger, persistentVolumeClaim: {claimName: ledger}}
    - name: fault
      timeout: 5m
      steps:
        - name: load
          background: true
          pod:
            image: localhost/etcd-ledger:1
            args: [write, --endpoints, "${params.endpoints}", --ledger, "${params.ledger}", --cycle, "${cycle.number}", --until-terminated, --rate, 25/s]
            template: *with-ledger
        - name: watch
          background: true
          pod:
            image: localhost/etcd-ledger:1
            args: [observe, --endpoints, "${params.endpoints}", --request-timeout, 1s, --max-reelection, 10s, --min-leader-changes, "1"]
            template: *with-ledger
        - name: restart-members
          patch:
            resource: {apiVersion: apps/v1, kind: StatefulSet, name: etcd3}
            patch:
              spec: {template: {metadata: {annotations: {soak.dev/restarted-by: "${run.uid}-${run.attempt}-${cycle.number}"}}}}
        - name: rolled-out
          wait:
            resource: {apiVersion: apps/v1, kind: StatefulSet, name: etcd3}
            until: >-
              object.status.observedGeneration >= object.metadata.generation
              && object.status.updateRevision == object.status.currentRevision
              && object.status.readyReplicas == object.spec.replicas
    - name: verify
      timeout: 5m
      steps:
        - name: members-again
          pod: *members
        - name: nothing-lost
          pod:
            image: localhost/etcd-ledger:1
            args: [verify, --endpoints, "${params.endpoints}", --ledger, "${params.ledger}", --compare-members]
            template: *with-ledger
