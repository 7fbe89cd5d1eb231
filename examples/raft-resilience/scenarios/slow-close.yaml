# Delays the close of the leader's connections by 5 s. Writes must succeed although many connections remain open.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: slow-close
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: close-slowly}
  criteria:
    checks:
      - {name: writes, metric: steps.probe.outputs.writesAcknowledged, statistic: Min, min: 190}
