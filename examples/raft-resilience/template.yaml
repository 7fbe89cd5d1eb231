# Each cycle injects a fault while clients write and read. Afterwards, every acknowledged write must exist, and the history of the clients
# must be linearizable. See README.md.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: raft, namespace: raft-soak}
spec:
  parameters:
    - name: fault
      description: Name of the step that injects the fault
      default: random-fault
      enum: [
        random-fault, kill-leader, kill-process, kill-all, terminate-follower, pause-leader, isolate-follower, isolate-leader, split-into-minorities,
        cascade, remove-and-kill, delay-links, lose-packets, reset-connections, close-slowly, restart-members, add-member,
      ]
    - {name: faultTime, type: Duration, default: 8s, maximum: 2m, description: "Duration of random-fault, pause-leader and isolate-follower"}
    - {name: loss, type: Integer, default: "10", minimum: "1", maximum: "100", description: Percentage of the packets that lose-packets drops}
    - {name: members, default: "3", enum: ["3", "5"], description: "Size of the cluster. split-into-minorities and cascade need 5, and add-member 3"}
    - {name: quorum, default: kept, enum: [kept, lost], description: "With kept, a re-election can take at most 10 s, and operations must succeed during the fault"}
    - {name: rate, type: Integer, default: "25", minimum: "1", description: Writes per second}
    - {name: reads, default: linearizable, enum: [linearizable, serializable]}
  runSpec:
    cycles: 1
    cycleTimeout: 12m
    mutex: {name: "etcd${params.members}"}
    failurePolicy: {maxConsecutiveFailures: 1}
    failureRules:
      # A history that could not be judged proves nothing.
      - {when: "failure.?exitCode.orValue(0) == 3", class: Infrastructure}
    criteria: {minSuccessRate: "1"}
    results: {objectStore: {url: "file:///raft-resilience"}}
    evidence:
      pods: [{selector: &members {matchLabels: {app.kubernetes.io/name: "etcd${params.members}"}}}]
    phases:
      - name: prepare
        timeout: 5m
        steps:
          # The outputs are the names and addresses of the leader and two followers.
          - name: members
            pod: &healthy
              image: &ledger-image localhost/etcd-ledger:1
              args:
                - healthy
                - --timeout=160s
                - &endpoints --endpoints=${lists.range(int(params.members)).map(i, "etcd%s-%d".format([params.members, i])).join(",")}

      - name: fault
        timeout: 5m
        steps:
          - name: load
            background: true
            pod:
              image: *ledger-image
              args: [write, *endpoints, &ledger "--ledger=/ledger/etcd${params.members}.jsonl", &cycle "--cycle=${cycle.number}", --until-terminated, "--rate=${params.rate}"]
              template: &with-ledger
                spec:
                  automountServiceAccountToken: false
                  containers: [{name: step, volumeMounts: [{name: ledger, mountPath: /ledger}]}]
                  volumes: [{name: ledger, persistentVolumeClaim: {claimName: ledger}}]
          - name: observe
            background: true
            pod:
              image: *ledger-image
              args: [observe, *endpoints, --request-timeout=1s, "${params.quorum == 'lost' ? '--quorum-lost' : '--max-reelection=10s'}"]
          - name: clients
            background: true
            pod:
              image: &history-image localhost/etcd-history:1
              args:
                - record
                - *endpoints
                - &history --history=/ledger/etcd${params.members}-history.json
                - --prefix=/history/${run.uid}/${run.attempt}/${cycle.number}
                - --serializable=${params.reads == 'serializable'}
              template: *with-ledger
          - {name: before-fault, sleep: {duration: 2s}}

          # These steps end when their fault is reverted, and the cluster has recovered.
          - name: kill-leader
            when: params.fault == 'kill-leader'
            inject:
              template:
                target: &leader-by-probe
                  selector: *members
                  probe:
                    url: "http://$${object.status.podIP}:2379/v3/maintenance/status"
                    method: POST
                    body: "{}"
                    successCondition: response.json.leader == response.json.header.member_id
                podKill: {force: true}
                recovery: &leader-is-replaced
                  probe: &leader-health {url: "http://${steps.members.outputs.leaderAddress}:2381/health", successCondition: response.status == 200}
                  # A connection of Toxiproxy to a deleted pod can hang for 135 s, and it accepts no other one in that time.
                  timeout: &after-deletion 160s
          - name: kill-process
            when: params.fault == 'kill-process'
            inject:
              template: {target: &leader {name: "${steps.members.outputs.leader}"}, process: {container: etcd, signal: SIGKILL}, recovery: &leader-is-healthy {probe: *leader-health, timeout: 2m}}
          - name: kill-all
            when: params.fault == 'kill-all'
            inject:
              template: {target: {selector: *members, percent: 100}, podKill: {force: true}, recovery: *leader-is-replaced}
          - name: terminate-follower
            when: params.fault == 'terminate-follower'
            inject:
              template:
                target: {name: "${steps.members.outputs.follower}"}
                podKill: {gracePeriod: 10s}
                recovery: {objectRef: {apiVersion: v1, kind: Pod, name: "${steps.members.outputs.follower}"}, successCondition: ready(object), timeout: *after-deletion}
          - name: pause-leader
            when: params.fault == 'pause-leader'
            inject:
              template: {target: *leader, process: {container: etcd, signal: SIGSTOP}, duration: "${params.faultTime}", recovery: *leader-is-healthy}
          - name: isolate-follower
            when: params.fault == 'isolate-follower'
            inject:
              template:
                toxiproxy: &follower-isolated {url: &follower-proxy "http://${steps.members.outputs.followerAddress}:8474", proxies: &links [from-others, "to-*"], disabled: true}
                duration: "${params.faultTime}"
                recovery:
                  probe: {url: "http://${steps.members.outputs.followerAddress}:2381/health", successCondition: response.status == 200}
                  timeout: 2m

          # These faults last until the end of the phase.
          - name: isolate-leader
            when: params.fault == 'isolate-leader'
            <<: &held {background: true, readyCondition: object.status.phase == 'Injected'}
            inject:
              template:
                toxiproxy: &leader-isolated {url: &leader-proxy "http://${steps.members.outputs.leaderAddress}:8474", proxies: *links, disabled: true}
                duration: 5m
          # Members 0 and 1 can't reach 2 and 3, and vice versa. Member 4 reaches none.
          - name: split-into-minorities
            when: params.fault == 'split-into-minorities'
            forEach: {items: ["0", "1", "2", "3", "4"]}
            <<: *held
            inject:
              template:
                toxiproxy:
                  url: "http://${steps.members.outputs.addresses.split(',')[int(item)]}:8474"
                  proxies:
                    - "${['to-etcd5-2', 'to-etcd5-2', 'to-etcd5-0', 'to-etcd5-0', 'to-*'][int(item)]}"
                    - "${['to-etcd5-3', 'to-etcd5-3', 'to-etcd5-1', 'to-etcd5-1', 'from-others'][int(item)]}"
                  disabled: true
                duration: 5m
          # The members reach each other on port 2380, and their clients on another one.
          - name: delay-links
            when: params.fault == 'delay-links'
            <<: *held
            inject:
              template: {target: *leader, network: &delayed {ports: [2380], delay: 110ms, jitter: 10ms}, duration: 5m}
          - name: lose-packets
            when: params.fault == 'lose-packets'
            <<: *held
            inject:
              template: {target: *leader, network: {ports: [2380], loss: "${params.loss}%"}, duration: 5m}
          - name: reset-connections
            when: params.fault == 'reset-connections'
            <<: *held
            inject:
              template: {toxiproxy: &reset {url: *leader-proxy, proxies: ["*"], type: reset_peer, toxicityPercent: 20, attributes: {timeout: 0}}, duration: 5m}
          - name: close-slowly
            when: params.fault == 'close-slowly'
            <<: *held
            inject:
              template: {toxiproxy: &closed-late {url: *leader-proxy, proxies: ["*"], type: slow_close, attributes: {delay: 5000}}, duration: 5m}
          # Leaves the smallest majority. A StatefulSet removes the members with the highest numbers.
          - name: remove-members
            when: params.fault in ['cascade', 'remove-and-kill']
            <<: *held
            inject:
              template:
                target: &stateful-set {apiVersion: apps/v1, kind: StatefulSet, name: "etcd${params.members}"}
                scale: &smallest-majority {replicas: "${params.members == '5' ? 3 : 2}"}
                duration: 5m
          - name: remove-and-kill
            when: params.fault == 'remove-and-kill'
            inject:
              template:
                target: {name: "etcd${params.members}-1"}
                podKill: {force: true}
                recovery: {objectRef: {apiVersion: v1, kind: Pod, name: "etcd${params.members}-1"}, successCondition: ready(object), timeout: *after-deletion}
          - name: members-removed
            when: params.fault in ['cascade', 'remove-and-kill']
            wait: {objectRef: *stateful-set, successCondition: object.status.replicas == object.spec.replicas && object.status.readyReplicas == object.spec.replicas}

          # Each write opens a new connection, which a fault in a proxy can affect.
          - name: probe
            when: params.fault in ['delay-links', 'lose-packets', 'reset-connections', 'close-slowly', 'cascade', 'remove-and-kill']
            pod:
              image: *ledger-image
              args:
                - write
                - "--endpoints=${params.quorum == 'lost' ? steps.members.outputs.follower : steps.members.outputs.leader}"
                - &probe-ledger --ledger=/ledger/etcd${params.members}-probe.jsonl
                - --prefix=/probe
                - *cycle
                - --count=200
                - --rate=30/s
                - --streams=6
                - --no-reuse
              template: *with-ledger
          - name: cascade
            when: params.fault == 'cascade'
            <<: *held
            inject: {template: {toxiproxy: *follower-isolated, duration: 5m}}
          # The status of a member has no field `leader` when the member knows no leader.
          - name: leader-lost
            when: &without-majority params.fault in ['isolate-leader', 'split-into-minorities', 'cascade']
            retry: {limit: 40, backoff: 500ms}
            http:
              url: "http://${params.fault == 'cascade' ? steps.members.outputs.followerAddress : steps.members.outputs.leaderAddress}:2379/v3/maintenance/status"
              method: POST
              body: "{}"
              successCondition: response.status == 200 && !has(response.json.leader)
          - name: no-write-acknowledged
            when: *without-majority
            pod:
              image: *ledger-image
              args:
                - write
                - "--endpoints=${params.quorum == 'lost' ? steps.members.outputs.addresses : steps.members.outputs.leader}"
                - *probe-ledger
                - --prefix=/probe
                - *cycle
                - --count=20
                - --streams=5
                - --request-timeout=1s
                - --expect-failure
              template: *with-ledger

          # Operations instead of faults.
          - name: restart-members
            when: params.fault == 'restart-members'
            patch:
              objectRef: *stateful-set
              patch: {spec: {template: {metadata: {annotations: {soak.dev/restarted-by: "${run.uid}-${run.attempt}-${cycle.number}"}}}}}
          - name: rolled-out
            when: params.fault == 'restart-members'
            wait: {objectRef: *stateful-set, successCondition: ready(object)}
          - name: add-member
            when: params.fault == 'add-member'
            pod:
              image: localhost/raft-operations:1
              args: [operations.members, add-and-remove]
              template:
                spec:
                  # The members have the addresses of these proxies.
                  initContainers:
                    - {name: toxiproxy, restartPolicy: Always, image: "localhost/toxiproxy:1", args: [-config=/proxies/proxies.json], volumeMounts: [{name: proxies, mountPath: /proxies}]}
                  volumes: [{name: proxies, configMap: {name: etcd3-toxiproxy}}]

          # The fault depends on the seed of the run, and the record of each cycle names it.
          - name: random-fault
            when: params.fault == 'random-fault'
            inject:
              template:
                duration: "${params.faultTime}"
                alternatives:
                  - {name: leader-killed, target: *leader-by-probe, podKill: {force: true}}
                  - {name: member-terminated, target: {selector: *members}, podKill: {gracePeriod: 10s}}
                  - {name: process-killed, target: {selector: *members}, process: {container: etcd, signal: SIGKILL}}
                  - {name: process-paused, target: {selector: *members}, process: {container: etcd, signal: SIGSTOP}}
                  - {name: leader-isolated, toxiproxy: *leader-isolated}
                  - {name: follower-isolated, toxiproxy: *follower-isolated}
                  - {name: links-delayed, target: *leader, network: *delayed}
                  - {name: connections-reset, toxiproxy: *reset}
                  - {name: connections-closed-late, toxiproxy: *closed-late}
                  - {name: member-removed, target: *stateful-set, scale: *smallest-majority}
                recovery: {objectRef: *stateful-set, successCondition: ready(object), timeout: *after-deletion}
          - {name: after-fault, sleep: {duration: 4s}}

      - name: verify
        timeout: 5m
        steps:
          - {name: members-healthy-again, pod: *healthy}
          - name: writes-succeed-again
            when: params.quorum == 'lost'
            pod: {image: *ledger-image, args: [write, *endpoints, *ledger, *cycle, --count=20], template: *with-ledger}
          - name: nothing-lost
            pod: {image: *ledger-image, args: [verify, *endpoints, *ledger, --compare-members, --delete-verified], template: *with-ledger}
          # etcd may have executed the writes that it did not acknowledge, but there must be no other keys.
          - name: no-probe-lost
            when: steps.probe.state == 'Succeeded' || steps["no-write-acknowledged"].state == 'Succeeded'
            pod: {image: *ledger-image, args: [verify, *endpoints, *probe-ledger, --prefix=/probe, --allow-empty, --delete-verified], template: *with-ledger}
          - name: linearizable
            pod:
              image: *history-image
              args:
                - check
                - *endpoints
                - *history
                - "--fault-start=${params.quorum == 'lost' ? '' : steps[?params.fault].?outputs.?injectedAt.orValue('')}"
                - "--fault-end=${params.quorum == 'lost' ? '' : steps[?params.fault].?outputs.?revertedAt.orValue('')}"
              artifacts: {directory: /results}
              resources: {limits: {memory: 256Mi}}
              template: *with-ledger
