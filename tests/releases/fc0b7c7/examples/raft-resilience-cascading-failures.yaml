# Two of five go and stay away: the other three go on writing. A third is cut off: writes stop, and none is acknowledged. All come
# back: writes go on, and nothing is lost.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: cascading-failures
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  cycles: 1
  cycleTimeout: 15m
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
    - name: cascade
      timeout: 4m
      steps:
        - name: watch
          background: true
          pod:
            image: localhost/etcd-ledger:1
            args: [observe, --endpoints, "${params.endpoints}", --request-timeout, 1s, --quorum-lost]
            template: *with-ledger
        # The end of the phase ends it and brings both back, and so with the third.
        - name: two-go
          background: true
          inject:
            template:
                target: {apiVersion: apps/v1, kind: StatefulSet, name: etcd5}
                scale: {replicas: 3}
                duration: 5m
                recovery:
                  resource: {apiVersion: apps/v1, kind: StatefulSet, name: etcd5}
                  until: object.status.readyReplicas == object.spec.replicas
                  timeout: 2m
        - name: two-are-gone
          timeout: 1m
          wait:
            resource: {apiVersion: apps/v1, kind: StatefulSet, name: etcd5}
            until: object.status.replicas == 3
        - name: three-of-five-go-on
          pod:
            image: localhost/etcd-ledger:1
            args: [write, --endpoints, "${params.endpoints}", --ledger, "${params.ledger}", --cycle, "${cycle.number}", --count, "200", --rate, 40/s]
            template: *with-ledger
        # The first follower is one of those that are left.
        - name: a-third-goes
          background: true
          inject:
            template:
                toxiproxy:
                  url: "http://${steps.members.outputs.followerBeside}:8474"
                  proxies: [from-others, "to-*"]
                  disabled: true
                duration: 5m
        - name: third-is-cut-off
          retry: {limit: 40, backoff: 500ms}
          http:
            url: "http://${steps.members.outputs.followerAddress}:2379/v3/maintenance/status"
            method: POST
            body: "{}"
            expect: response.status == 200 && !has(response.json.leader)
        - name: writes-stop
          pod:
            image: localhost/etcd-ledger:1
            args: [write, --endpoints, "${params.endpoints}", --ledger, "${params.ledger}", --cycle, "${cycle.number}", --count, "30", --rate, 10/s, --request-timeout, 1s, --expect-none]
            template: *with-ledger
    - name: back
      timeout: 4m
      steps:
        - name: load
          background: true
          pod:
            image: localhost/etcd-ledger:1
            args: [write, --endpoints, "${params.endpoints}", --ledger, "${params.ledger}", --cycle, "${cycle.number}", --until-terminated, --rate, 25/s]
            template: *with-ledger
        - name: members-back
          pod: *members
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
