# The switchover soak of soakrun.yaml, every night. An even number of cycles leaves the hubs as they were.
apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata:
  name: hub-switchover
  namespace: hub-soak
spec:
  schedule: "0 22 * * *"
  timeZone: Europe/Berlin
  startingDeadline: 1h                                      # not later than 23:00, and never by day
  serviceAccountName: switchover-scheduler                  # makes the runs, and does nothing else
  successfulRunsHistoryLimit: 14
  failedRunsHistoryLimit: 14
  runTemplate:
    metadata:
      labels: {series: hub-switchover-nightly}              # kubectl soak trend -n hub-soak -l series=hub-switchover-nightly
    spec:
      serviceAccountName: switchover
      templateRef: {name: hub-switchover}
      cycles: 20
      duration: 8h
      cooldown: 30s
      targets:
        - {name: hub-a}
        - {name: hub-b, kubeconfigSecretRef: {name: hub-b}}
      roles: {primary: hub-a, secondary: hub-b, rotate: AfterSuccess}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: switchover-scheduler, namespace: hub-soak}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: switchover-scheduler, namespace: hub-soak}
rules:
  - {apiGroups: [soak.dev], resources: [soakruns], verbs: [create, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: switchover-scheduler, namespace: hub-soak}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: switchover-scheduler}
subjects: [{kind: ServiceAccount, name: switchover-scheduler, namespace: hub-soak}]
