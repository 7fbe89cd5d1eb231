# One member replays a log of 20,000 writes, and an empty one joins with a snapshot of the same data. The step starts its own members,
# because those of the clusters keep only a short log.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: snapshot-or-replay
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  cycles: 1
  phases:
    - name: join
      steps:
        - {name: join, pod: {image: "localhost/raft-operations:1", args: [operations.join]}}
  criteria:
    checks:
      - {name: snapshot-is-faster, metric: steps.join.outputs.speedup, statistic: Min, min: 1}
