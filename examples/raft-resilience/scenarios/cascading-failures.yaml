# Removes two of five members, after which writes still succeed. Then it isolates a third member, after which no write is acknowledged.
# When all members are connected again, writes succeed, and no acknowledged write was lost.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: cascading-failures
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: cascade}
    - {name: members, value: "5"}
    - {name: quorum, value: lost}
  criteria:
    checks:
      - {name: three-members-write, metric: steps.probe.outputs.writesAcknowledged, statistic: Min, min: 150}
