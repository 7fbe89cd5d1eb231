# Connections of the leader stay half open for 5 s when one side closes them: neither members nor clients may run out of them or
# wait for them.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: slow-close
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
      timeout: 4m
      steps:
        - name: watch
          background: true
          pod:
            image: localhost/etcd-ledger:1
            args: [observe, --endpoints, "${params.endpoints}", --request-timeout, 1s, --max-reelection, 10s]
            template: *with-ledger
        - name: slow-close
          background: true
          inject:
            template:
                toxiproxy:
                  url: "http://${steps.members.outputs.leaderBeside}:8474"
                  proxies: ["*"]
                  type: slow_close
                  attributes: {delay: 5000}
                duration: 2m
        - name: until-it-is-there
          sleep: {duration: 2s}
        - name: load
          pod:
            image: localhost/etcd-ledger:1
            args: [write, --endpoints, "${steps.members.outputs.leader}.etcd3.raft-soak.svc:2379", --ledger, "${params.ledger}", --cycle, "${cycle.number}", --count, "300", --rate, 25/s, --no-reuse]
            template: *with-ledger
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
