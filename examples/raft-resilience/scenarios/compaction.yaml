# Writes 50 versions of 20 large keys, which fires the alert on disk growth. Compaction and defragmentation must then free 95 % of the database.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: compaction
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  cycles: 1
  mutex: {name: etcd3}
  phases:
    - name: grow
      steps:
        - {name: write-versions, pod: {image: "localhost/raft-operations:1", args: [operations.compaction, grow]}}
        - name: alert-fires
          retry: {limit: 6, backoff: 2s}
          http:
            service: {name: prometheus, port: 9090, path: /api/v1/alerts}
            successCondition: response.json.data.alerts.filter(it, it.labels.alertname == 'EtcdDatabaseGrowing' && it.state == 'firing').size() >= 3
    - name: shrink
      finally: true
      steps:
        - {name: compact, pod: {image: "localhost/raft-operations:1", args: [operations.compaction, shrink]}}
  criteria:
    checks:
      - {name: space-saved, metric: steps.compact.outputs.savedPercent, statistic: Min, min: 95%}
