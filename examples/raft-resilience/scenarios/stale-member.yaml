# Isolates a follower during more than 250 writes. The other members no longer have all of these log entries, so the follower needs a
# snapshot to catch up.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: stale-member
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: isolate-follower}
    - {name: faultTime, value: 20s}
    - {name: rate, value: "40"}
  criteria:
    checks:
      - {name: entries-missed, metric: steps.observe.outputs.entriesMissed, statistic: Min, min: 250}
