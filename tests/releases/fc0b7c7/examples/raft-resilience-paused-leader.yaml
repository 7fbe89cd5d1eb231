# The leader's process stands still for 8 s, as on a frozen host, and goes on without knowing it: it is deposed meanwhile, and
# answers nothing from its past.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: paused-leader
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
            args: [observe, --endpoints, "${params.endpoints}", --request-timeout, 1s, --max-reelection, 10s, --min-leader-changes, "1"]
            template: *with-ledger
        - name: steady
          sleep: {duration: 2s}
        - name: pause-the-leader
          inject:
            template:
                target: {name: "${steps.members.outputs.leader}"}
                process: {container: etcd, signal: Pause}
                duration: 8s
                recovery:
                  probe:
                    url: "http://${steps.members.outputs.leaderAddress}:2381/health"
                    expect: response.status == 200 && response.json.health == "true"
                  timeout: 2m
        - name: afterwards
          sleep: {duration: 5s}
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
