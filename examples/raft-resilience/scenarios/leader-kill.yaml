# Force-deletes the leader's pod during writes. Another member must become the leader within 10 s. The kubelet sends SIGTERM to the
# process, so etcd can transfer its leadership. The scenario sigkill-recovery kills the process without SIGTERM.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: leader-kill
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: kill-leader}
  criteria:
    checks:
      - {name: new-leader, metric: steps.observe.outputs.leaderChanges, statistic: Min, min: 1}
