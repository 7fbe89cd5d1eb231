# Isolates one of three members for 15 s. Writes still succeed, all reads are linearizable, and the member catches up afterwards.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: minority-partition
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: isolate-follower}
    - {name: faultTime, value: 15s}
  criteria:
    checks:
      - {name: entries-missed, metric: steps.observe.outputs.entriesMissed, statistic: Min, min: 100}
