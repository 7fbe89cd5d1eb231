# Removes a member and kills another one at the same time, so that the cluster loses its quorum. When the killed member has restarted,
# writes succeed again, although one member is still missing.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: concurrent-failures
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: remove-and-kill}
    - {name: quorum, value: lost}
  criteria:
    checks:
      - {name: two-members-write, metric: steps.probe.outputs.writesAcknowledged, statistic: Min, min: 150}
