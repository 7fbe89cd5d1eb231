# Adds an empty fourth member during writes, gives it a vote when it has caught up, and removes it again.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: membership
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: add-member}
  criteria:
    checks:
      - {name: joined, metric: steps.add-member.outputs.joinSeconds, statistic: Max, max: 10s}
      - {name: from-snapshot, metric: steps.add-member.outputs.snapshotsReceived, statistic: Min, min: 1}
      - {name: no-outage, metric: steps.load.outputs.longestGapMilliseconds, statistic: Max, max: 5s}
  # An aborted run must not leave the member in the cluster.
  cleanup:
    - {name: remove-member, pod: {image: "localhost/raft-operations:1", args: [operations.members, remove]}}
