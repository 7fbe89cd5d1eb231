# The leader of five is cut off from the others, but not from its clients: the other four elect another leader, no term has two
# of them, and the old one acknowledges nothing, neither a write nor a linearizable read.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: split-brain
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  cycles: 1
  cycleTimeout: 12m
  parameters:
    - {name: endpoints, value: "etcd5-0.etcd5.raft-soak.svc:2379,etcd5-1.etcd5.raft-soak.svc:2379,etcd5-2.etcd5.raft-soak.svc:2379,etcd5-3.etcd5.raft-soak.svc:2379,etcd5-4.etcd5.raft-soak.svc:2379"}
    - {name: ledger, value: /ledger/etcd5.jsonl}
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
        # The end of the phase ends it: a step in the background is stopped, and an injection that is stopped is undone.
        - name: cut-off-the-leader
          background: true
          inject:
            template:
                toxiproxy:
                  url: "http://${steps.members.outputs.leaderBeside}:8474"
                  proxies: [from-others, "to-*"]
                  disabled: true
                duration: 2m
                recovery:
                  probe:
                    url: "http://${steps.members.outputs.leaderAddress}:2381/health"
                    expect: response.status == 200 && response.json.health == "true"
                  timeout: 2m
        # The lease of the old leader is over once it knows of no leader itself; a member that knows of none leaves the field out.
        - name: lease-over
          retry: {limit: 40, backoff: 500ms}
          http:
            url: "http://${steps.members.outputs.leaderAddress}:2379/v3/maintenance/status"
            method: POST
            body: "{}"
            expect: response.status == 200 && !has(response.json.leader)
        # Through the old leader alone, with keys and a ledger of their own. It ends well when nothing was acknowledged.
        - name: nothing-acknowledged
          pod:
            image: localhost/etcd-ledger:1
            args: [write, --endpoints, "${steps.members.outputs.leaderAddress}:2379", --ledger, "/ledger/isolated.jsonl", --cycle, "${cycle.number}", --count, "12", --rate, 10/s, --prefix, /isolated, --request-timeout, 1s, --expect-none]
            template: *with-ledger
        - name: afterwards
          sleep: {duration: 3s}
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
        # What the old leader did not acknowledge may be there or not; nothing else may.
        - name: nothing-invented
          pod:
            image: localhost/etcd-ledger:1
            args: [verify, --endpoints, "${params.endpoints}", --ledger, /ledger/isolated.jsonl, --prefix, /isolated, --allow-empty]
            template: *with-ledger
