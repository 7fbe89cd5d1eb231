# Delays the packets from the other members to the leader by 100 to 120 ms. Writes become slower, but the leader remains.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: latency
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: delay-links}
  criteria:
    checks:
      - {name: slow-writes, metric: steps.probe.outputs.p50Milliseconds, statistic: Min, min: 100ms}
      - {name: same-leader, metric: steps.observe.outputs.leaderChanges, statistic: Max, max: 0}
