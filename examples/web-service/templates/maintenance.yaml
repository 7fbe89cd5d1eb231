# Maintenance of the database. These runs have no mutex, so they also execute during a load.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: maintenance, namespace: web-service}
spec:
  parameters:
    - {name: task, enum: [analyze, skew, archive, reindex], description: Task to execute}
    - {name: image, default: "localhost/web-service:1", description: Image with the programs of the steps}
  runSpec:
    cycles: 1
    results: {objectStore: {url: "file:///web-service"}}
    phases:
      - name: maintenance
        steps:
          - name: task
            pod:
              command: [python3, -m, operations.maintenance, "${params.task}"]
              template: {spec: {containers: [{image: "${params.image}", envFrom: [{secretRef: {name: chunker}}]}]}}
---
# Updates the statistics of all partitions.
apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: analyze, namespace: web-service}
spec:
  schedule: "0 2 * * *"
  serviceAccountName: scheduler
  runTemplate:
    spec:
      serviceAccountName: soak
      templateRef: {name: maintenance}
      parameters: [{name: task, value: analyze}]
      criteria: {checks: [{name: partitions, metric: steps.task.outputs.partitions, statistic: Min, min: 100}]}
---
# Fails if the largest partition has more than 1.5 times the mean number of rows.
apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: skew, namespace: web-service}
spec:
  schedule: "*/30 * * * *"
  serviceAccountName: scheduler
  runTemplate:
    spec:
      serviceAccountName: soak
      templateRef: {name: maintenance}
      parameters: [{name: task, value: skew}]
      criteria: {checks: [{name: skew, metric: steps.task.outputs.skew, statistic: Max, max: 1.5}]}
      notifications: {type: Alertmanager, secretName: alertmanager}
---
# Moves rows older than 90 days to the object store.
apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: archive, namespace: web-service}
spec:
  schedule: "0 3 * * 0"
  serviceAccountName: scheduler
  runTemplate:
    spec:
      serviceAccountName: soak
      templateRef: {name: maintenance}
      parameters: [{name: task, value: archive}]
---
# Rebuilds the index of each partition without blocking writes.
apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: reindex, namespace: web-service}
spec:
  schedule: "0 4 * * 0"
  serviceAccountName: scheduler
  runTemplate:
    spec:
      serviceAccountName: soak
      templateRef: {name: maintenance}
      parameters: [{name: task, value: reindex}]
      criteria: {checks: [{name: indexes, metric: steps.task.outputs.indexes, statistic: Min, min: 100}]}
