# Force-deletes the pods of all members at once. Within 10 s, they must serve again with every acknowledged write.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: all-members-down
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: kill-all}
    - {name: quorum, value: lost}
  criteria:
    checks:
      - {name: back-in-time, metric: steps.load.outputs.longestGapMilliseconds, statistic: Max, max: 10s}
      - {name: was-down, metric: steps.load.outputs.longestGapMilliseconds, statistic: Min, min: 1s}
