# Each cycle restarts the three members of etcd one after the other during writes, kills two of them at once, and verifies that no
# acknowledged write was lost. A load of reads shows what clients notice.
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
  loads:
    - name: reads
      rate: 50
      http:
        timeout: 1s
        requests:
          - {name: read, method: POST, url: "http://etcd-client:2379/v3/kv/range", body: '{"key": "c29haw=="}'}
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
            objectRef: {apiVersion: apps/v1, kind: StatefulSet, name: etcd}
            patch:
              spec: {template: {metadata: {annotations: {soak.dev/restarted-by: "${run.uid}-${run.attempt}-${cycle.number}"}}}}
        - name: rolled-out
          wait:
            objectRef: {apiVersion: apps/v1, kind: StatefulSet, name: etcd}
            successCondition: ready(object)
    - name: crash
      steps:
        - name: lose-quorum
          inject:
            template:
              target: {selector: {matchLabels: {app.kubernetes.io/name: etcd}}, count: 2}
              podKill: {force: true}
              recovery:
                objectRef: {apiVersion: apps/v1, kind: StatefulSet, name: etcd}
                successCondition: ready(object)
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
  criteria:
    minSuccessRate: "1"
    checks:
      - {name: outage, metric: steps.lose-quorum.outputs.failingSeconds, statistic: Max, max: 2m}
