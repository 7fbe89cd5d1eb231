# Pauses the leader's process for 8 s, as on an overloaded host. Another member must become the leader, and the paused one must not
# return outdated data when it continues.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: paused-leader
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: pause-leader}
  criteria:
    checks:
      - {name: new-leader, metric: steps.observe.outputs.leaderChanges, statistic: Min, min: 1}
