# Each cycle restarts the three members one by one while writes go on, and then looks for every acknowledged key.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: etcd-rolling-restart
  namespace: etcd-soak
spec:
  serviceAccountName: etcd-soak
  cycles: 3
  cooldown: 1s
  cycleTimeout: 10m
  failurePolicy: {maxConsecutiveFailures: 1}
  parameters:
    - {name: image, value: "localhost/etcd-ledger:1"}
    - {name: endpoints, value: "etcd-0.etcd.etcd-soak.svc:2379,etcd-1.etcd.etcd-soak.svc:2379,etcd-2.etcd.etcd-soak.svc:2379"}
    - {name: ledger, value: /ledger/ledger.jsonl}
  phases:
    - name: preflight
      timeout: 3m
      steps:
        - name: members-healthy
          pod: &ledger-pod
            image: "${params.image}"
            args: [healthy, --endpoints, "${params.endpoints}", --members, "3", --timeout, 60s]
            template: &with-ledger
              spec:
                automountServiceAccountToken: false
                containers:
                  - name: step
                    imagePullPolicy: Never
                    volumeMounts: [{name: ledger, mountPath: /ledger}]
                volumes:
                  - {name: ledger, persistentVolumeClaim: {claimName: ledger}}
    - name: write
      timeout: 3m
      steps:
        - name: fill
          pod:
            image: "${params.image}"
            args: [write, --endpoints, "${params.endpoints}", --ledger, "${params.ledger}", --cycle, "${cycle.number}", --count, "300", --rate, 200/s]
            template: *with-ledger
    - name: restart
      timeout: 5m
      steps:
        - name: load
          background: true
          pod:
            image: "${params.image}"
            args: [write, --endpoints, "${params.endpoints}", --ledger, "${params.ledger}", --cycle, "${cycle.number}", --until-terminated, --rate, 50/s]
            template: *with-ledger
        - name: restart-members
          patch:
            resource: {apiVersion: apps/v1, kind: StatefulSet, name: etcd}
            patch:
              spec: {template: {metadata: {annotations: {soak.dev/restarted-by: "${run.uid}-${run.attempt}-${cycle.number}"}}}}
        - name: rolled-out
          wait:
            resource: {apiVersion: apps/v1, kind: StatefulSet, name: etcd}
            until: >-
              object.status.observedGeneration >= object.metadata.generation
              && object.status.updateRevision == object.status.currentRevision
              && object.status.readyReplicas == object.spec.replicas
    - name: verify
      timeout: 3m
      steps:
        - name: members-healthy-again
          pod: *ledger-pod
        - name: nothing-lost
          pod:
            image: "${params.image}"
            args: [verify, --endpoints, "${params.endpoints}", --ledger, "${params.ledger}"]
            template: *with-ledger
  criteria: {minSuccessRate: "1"}
