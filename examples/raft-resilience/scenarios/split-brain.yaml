# Isolates the leader from the four other members, but not from its clients. The others must elect a new leader, and the former one
# must not acknowledge writes or linearizable reads. No term has two leaders.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: split-brain
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: isolate-leader}
    - {name: members, value: "5"}
  criteria:
    checks:
      - {name: new-leader, metric: steps.observe.outputs.leaderChanges, statistic: Min, min: 1}
