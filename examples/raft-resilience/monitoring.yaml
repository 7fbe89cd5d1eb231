# Prometheus with the alert on disk growth, and an exporter for the values that etcd has no metrics for. dashboard.json shows them in Grafana.
apiVersion: v1
kind: ConfigMap
metadata: {name: prometheus, namespace: raft-soak}
data:
  prometheus.yml: |
    global: {scrape_interval: 5s, evaluation_interval: 5s}
    rule_files: [rules.yml]
    scrape_configs:
      - job_name: etcd
        static_configs:
          - targets: ["etcd3-0:2381", "etcd3-1:2381", "etcd3-2:2381", "etcd5-0:2381", "etcd5-1:2381", "etcd5-2:2381", "etcd5-3:2381", "etcd5-4:2381"]
        relabel_configs: [{source_labels: [__address__], regex: "(.*):.*", target_label: member}]
      - job_name: raft
        static_configs: [{targets: ["localhost:9100"]}]
  rules.yml: |
    groups:
      - name: etcd
        rules:
          # A day has 144 times 10 minutes.
          - alert: EtcdDatabaseGrowing
            expr: (etcd_mvcc_db_total_size_in_bytes - min_over_time(etcd_mvcc_db_total_size_in_bytes[10m])) * 144 > etcd_server_quota_backend_bytes
            labels: {severity: warning}
            annotations:
              summary: "The database of {{ $labels.member }} grows by {{ $value | humanize1024 }}B a day, which is more than its quota"
              runbook: examples/raft-resilience/README.md#troubleshooting
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: prometheus, namespace: raft-soak}
spec:
  selector: {matchLabels: {app: prometheus}}
  template:
    metadata: {labels: {app: prometheus}}
    spec:
      serviceAccountName: exporter
      containers:
        - name: prometheus
          image: localhost/raft-prometheus:1
          args: [--config.file=/config/prometheus.yml, --storage.tsdb.path=/data]
          startupProbe: {httpGet: {path: /-/ready, port: 9090}, periodSeconds: 1, failureThreshold: 120}
          volumeMounts: [{name: config, mountPath: /config}, {name: data, mountPath: /data}]
        - name: exporter
          image: localhost/raft-operations:1
          args: [operations.exporter, etcd3-0, etcd3-1, etcd3-2, etcd5-0, etcd5-1, etcd5-2, etcd5-3, etcd5-4]
      volumes: [{name: config, configMap: {name: prometheus}}, {name: data, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: prometheus, namespace: raft-soak}
spec: {selector: {app: prometheus}, ports: [{port: 9090}]}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: exporter, namespace: raft-soak}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: exporter, namespace: raft-soak}
rules:
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: exporter, namespace: raft-soak}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: exporter}
subjects: [{kind: ServiceAccount, name: exporter, namespace: raft-soak}]
