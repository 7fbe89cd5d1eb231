# Injects random faults for six hours every night.
apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: raft-nightly, namespace: raft-soak}
spec:
  schedule: "0 22 * * *"
  timeZone: Europe/Berlin
  startingDeadline: 1h
  serviceAccountName: raft-scheduler
  successfulRunsHistoryLimit: 14
  failedRunsHistoryLimit: 14
  runTemplate:
    metadata:
      labels: {series: raft-nightly}                        # kubectl soak trend -n raft-soak -l series=raft-nightly
    spec:
      serviceAccountName: raft-soak
      templateRef: {name: raft}
      cycles: 1000
      duration: 6h
      criteria:
        minSuccessRate: "1"
        checks:
          - {name: write-latency, metric: steps.load.outputs.p99Milliseconds, statistic: P90, max: 500ms}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: raft-scheduler, namespace: raft-soak}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: raft-scheduler, namespace: raft-soak}
rules:
  - {apiGroups: [soak.dev], resources: [soakruns], verbs: [create, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: raft-scheduler, namespace: raft-soak}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: raft-scheduler}
subjects: [{kind: ServiceAccount, name: raft-scheduler, namespace: raft-soak}]
