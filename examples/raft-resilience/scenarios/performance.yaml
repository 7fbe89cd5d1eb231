# Measures the peak rate of writes, and the latencies of writes and of linearizable reads from the leader and from a follower.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: performance
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  cycles: 1
  mutex: {name: etcd3}
  phases:
    - name: prepare
      steps:
        - {name: members, pod: {image: "localhost/etcd-ledger:1", args: [healthy, --timeout=160s, &endpoints "--endpoints=etcd3-0,etcd3-1,etcd3-2"]}}
    - name: latencies
      steps:
        # The gateway of etcd uses base64. The key is /latency, and the value is soak.
        - name: writes
          load:
            rate: 100
            duration: 10s
            http:
              requests: [{name: put, method: POST, url: "http://${steps.members.outputs.leaderAddress}:2379/v3/kv/put", body: '{"key": "L2xhdGVuY3k=", "value": "c29haw=="}'}]
        # Each linearizable read takes a round through all members. At 200 per second, two shared cores would measure their own queue.
        - name: reads
          load:
            rate: 50
            duration: 40s
            http:
              requests:
                - {name: leader, method: POST, url: "http://${steps.members.outputs.leaderAddress}:2379/v3/kv/range", body: &key '{"key": "L2xhdGVuY3k="}', bodyContains: c29haw==}
                - {name: follower, method: POST, url: "http://${steps.members.outputs.followerAddress}:2379/v3/kv/range", body: *key, bodyContains: c29haw==}
        # A follower asks the leader first, which adds one round trip. Both get their reads at the same time, so a busy machine slows both.
        - name: follower-keeps-up
          assert:
            conditions:
              - expression: loads.reads.byName.follower.p50Seconds <= 2.0 * loads.reads.byName.leader.p50Seconds
                message: The P50 of reads is ${loads.reads.byName.follower.p50Seconds} s for a follower, and ${loads.reads.byName.leader.p50Seconds} s for the leader
              - expression: loads.reads.byName.follower.p99Seconds <= 4.0 * loads.reads.byName.leader.p99Seconds
                message: The P99 of reads is ${loads.reads.byName.follower.p99Seconds} s for a follower, and ${loads.reads.byName.leader.p99Seconds} s for the leader
    - name: peak
      steps:
        # Each of 64 clients writes again as soon as it has a response.
        - name: peak
          pod:
            image: localhost/etcd-ledger:1
            args: [write, "--endpoints=${steps.members.outputs.leaderAddress}", &ledger --ledger=/ledger/etcd3.jsonl, --cycle=1, --count=10000, --streams=64, --rate=100000/s]
            template: &with-ledger
              spec:
                containers: [{name: step, volumeMounts: [{name: ledger, mountPath: /ledger}]}]
                volumes: [{name: ledger, persistentVolumeClaim: {claimName: ledger}}]
        - name: nothing-lost
          pod: {image: "localhost/etcd-ledger:1", args: [verify, *endpoints, *ledger, --compare-members, --delete-verified], template: *with-ledger}
  criteria:
    checks:
      # On one node, the clients, the proxies and all members share the CPUs. With a node for each member, require 500.
      - {name: peak-rate, metric: steps.peak.outputs.writesPerSecond, statistic: Min, min: 250}
      - {name: write-p50, metric: loads.writes.latency, statistic: P50, max: 50ms}
      - {name: write-p99, metric: loads.writes.latency, statistic: P99, max: 500ms}
      - {name: read-p50, metric: loads.reads.requests.leader.latency, statistic: P50, max: 10ms}
      - {name: read-p99, metric: loads.reads.requests.leader.latency, statistic: P99, max: 100ms}
      - {name: failed-writes, metric: loads.writes, statistic: FailureRate, max: 0%}
      - {name: failed-reads, metric: loads.reads, statistic: FailureRate, max: 0%}
