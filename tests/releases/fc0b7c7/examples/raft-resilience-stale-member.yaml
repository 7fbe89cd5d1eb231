# A follower is cut off while more than 250 writes go by, which is more than the others keep in their logs: it catches up from a
# snapshot and the rest of the log.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: stale-member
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
            args: [write, --endpoints, "${params.endpoints}", --ledger, "${params.ledger}", --cycle, "${cycle.number}", --until-terminated, --rate, 40/s]
            template: *with-ledger
        - name: watch
          background: true
          pod:
            image: localhost/etcd-ledger:1
            args: [observe, --endpoints, "${params.endpoints}", --request-timeout, 1s, --max-reelection, 10s, --min-missed, "250"]
            template: *with-ledger
        - name: steady
          sleep: {duration: 2s}
        - name: cut-off-a-follower
          inject:
            template:
                toxiproxy:
                  url: "http://${steps.members.outputs.followerBeside}:8474"
                  proxies: [from-others, "to-*"]
                  disabled: true
                duration: 20s
                recovery:
                  probe:
                    url: "http://${steps.members.outputs.followerAddress}:2381/health"
                    expect: response.status == 200 && response.json.health == "true"
                  timeout: 2m
        - name: afterwards
          sleep: {duration: 6s}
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
