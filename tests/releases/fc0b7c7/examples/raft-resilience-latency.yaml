# 100 ms are put on all that the leader and the others send each other: writes take longer, and nothing else happens.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: latency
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
            args: [observe, --endpoints, "${params.endpoints}", --request-timeout, 1s, --max-reelection, 10s]
            template: *with-ledger
        - name: steady
          sleep: {duration: 2s}
        # What flows back through a link is delayed, and members answer each other on links of either direction.
        - name: slow-links
          background: true
          inject:
            template:
                toxiproxy:
                  url: "http://${steps.members.outputs.leaderBeside}:8474"
                  proxies: [from-others, "to-*"]
                  type: latency
                  attributes: {latency: 100, jitter: 10}
                duration: 2m
        - name: until-it-is-felt
          sleep: {duration: 2s}
        # It fails when half of the writes are faster than the delay.
        - name: writes-are-slow
          pod:
            image: localhost/etcd-ledger:1
            args: [write, --endpoints, "${params.endpoints}", --ledger, "/ledger/slow.jsonl", --cycle, "${cycle.number}", --count, "90", --rate, 15/s, --prefix, /slow, --min-median, 100ms]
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
        - name: nothing-lost-meanwhile
          pod:
            image: localhost/etcd-ledger:1
            args: [verify, --endpoints, "${params.endpoints}", --ledger, /ledger/slow.jsonl, --prefix, /slow]
            template: *with-ledger
