# Restarts the three members one after the other during writes, as an update of the StatefulSet does.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: rolling-restart
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: restart-members}
  criteria:
    checks:
      - {name: new-leader, metric: steps.observe.outputs.leaderChanges, statistic: Min, min: 1}
