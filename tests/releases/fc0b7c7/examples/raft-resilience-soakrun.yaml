# Cycles with a fault by chance: which one, and what it hits, depends on the run's seed, and each cycle's record tells. Writes go on
# meanwhile, and after each cycle every acknowledged write is looked for.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: raft-soak
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  cycles: 6
  cycleTimeout: 12m
  failurePolicy: {maxConsecutiveFailures: 1}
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
            args: [observe, --endpoints, "${params.endpoints}", --request-timeout, 1s]
            template: *with-ledger
        - name: meanwhile
          sleep: {duration: 25s}
    - name: verify
      timeout: 5m
      steps:
        - name: members-again
          pod: *members
        - name: nothing-lost
          pod:
            image: localhost/etcd-ledger:1
            args: [verify, --endpoints, "${params.endpoints}", --ledger, "${params.ledger}", --compare-members, --forget-verified]
            template: *with-ledger
  injections:
    - name: by-chance
      atPhase: fault
      offset: 3s
      template:
        duration: 8s
        oneOf:
          - name: leader-killed
            target:
              labelSelector: app.kubernetes.io/name=etcd3
              probe:
                url: "http://$${object.status.podIP}:2379/v3/maintenance/status"
                method: POST
                body: "{}"
                expect: response.json.leader == response.json.header.member_id
            podKill: {force: true}
          - name: member-ended
            target: {labelSelector: app.kubernetes.io/name=etcd3}
            podKill: {gracePeriod: 10s}
          - name: process-killed
            target: {labelSelector: app.kubernetes.io/name=etcd3}
            process: {container: etcd, signal: Kill}
          - name: process-paused
            target: {labelSelector: app.kubernetes.io/name=etcd3}
            process: {container: etcd, signal: Pause}
          - name: leader-cut-off
            toxiproxy:
              url: "http://${steps.members.outputs.leaderBeside}:8474"
              proxies: [from-others, "to-*"]
              disabled: true
          - name: follower-cut-off
            toxiproxy:
              url: "http://${steps.members.outputs.followerBeside}:8474"
              proxies: [from-others, "to-*"]
              disabled: true
          - name: links-slow
            toxiproxy:
              url: "http://${steps.members.outputs.leaderBeside}:8474"
              proxies: [from-others, "to-*"]
              type: latency
              attributes: {latency: 100, jitter: 10}
          - name: connections-reset
            toxiproxy:
              url: "http://${steps.members.outputs.leaderBeside}:8474"
              proxies: ["*"]
              type: reset_peer
              toxicityPercent: 20
              attributes: {timeout: 0}
          - name: connections-close-late
            toxiproxy:
              url: "http://${steps.members.outputs.followerBeside}:8474"
              proxies: ["*"]
              type: slow_close
              attributes: {delay: 5000}
          - name: one-away
            target: {apiVersion: apps/v1, kind: StatefulSet, name: etcd3}
            scale: {replicas: 2}
        recovery:
          resource: {apiVersion: apps/v1, kind: StatefulSet, name: etcd3}
          until: object.status.readyReplicas == 3
          timeout: 2m
  criteria: {minSuccessRate: "1"}
