# Kills the leader's process with SIGKILL. The process restarts in the same pod and recovers from its log.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: sigkill-recovery
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: kill-process}
  criteria:
    checks:
      - {name: new-leader, metric: steps.observe.outputs.leaderChanges, statistic: Min, min: 1}
