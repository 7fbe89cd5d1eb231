# Resets 20 % of the leader's connections with other members and clients. A write without a response does not count as acknowledged,
# but etcd may have executed it.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: connection-resets
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: reset-connections}
  criteria:
    checks:
      - {name: lost-responses, metric: steps.probe.outputs.writesUnknown, statistic: Min, min: 5}
