# Two of three go at once, and one of them stays away: no quorum. The other comes back: there is one again, and writes go on
# before the last is back.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: concurrent-failures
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
        - name: load-through-outage
          background: true
          pod:
            image: localhost/etcd-ledger:1
            args: [write, --endpoints, "${params.endpoints}", --ledger, "${params.ledger}", --cycle, "${cycle.number}", --until-terminated, --rate, 25/s]
            template: *with-ledger
        - name: watch
          background: true
          pod:
            image: localhost/etcd-ledger:1
            args: [observe, --endpoints, "${params.endpoints}", --request-timeout, 1s, --quorum-lost]
            template: *with-ledger
        - name: steady
          sleep: {duration: 2s}
        # etcd3-2 goes; the end of the phase brings it back.
        - name: one-stays-away
          background: true
          inject:
            template:
                target: {apiVersion: apps/v1, kind: StatefulSet, name: etcd3}
                scale: {replicas: 2}
                duration: 5m
                recovery:
                  resource: {apiVersion: apps/v1, kind: StatefulSet, name: etcd3}
                  until: object.status.readyReplicas == object.spec.replicas
                  timeout: 2m
        - name: another-is-killed
          inject:
            template:
                target: {name: etcd3-1}
                podKill: {force: true}
                recovery:
                  resource: {apiVersion: v1, kind: Pod, name: etcd3-1}
                  until: object.status.conditions.exists(c, c.type == "Ready" && c.status == "True")
                  timeout: 2m
        - name: one-is-still-away
          wait:
            resource: {apiVersion: apps/v1, kind: StatefulSet, name: etcd3}
            until: object.spec.replicas == 2 && object.status.replicas == 2
        - name: two-of-three-go-on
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
