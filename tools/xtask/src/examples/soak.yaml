# Judges the operator that executes this run. The first minutes after its start are a warm-up, which the checks recognize.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: operator, namespace: raft-soak}
spec:
  serviceAccountName: raft-soak
  cycles: 1
  cycleTimeout: TIMEOUT
  phases:
    - name: watch
      steps: [{name: watch, sleep: {duration: DURATION}}]
  # The operator refuses to show its metrics to runs, so they come from Prometheus.
  monitors:
    - {name: memory-bytes, interval: 10s, promql: {url: "http://ADDRESS", query: process_resident_memory_bytes}}
    - {name: files, interval: 10s, promql: {url: "http://ADDRESS", query: process_open_fds}}
    - {name: threads, interval: 10s, promql: {url: "http://ADDRESS", query: process_threads}}
  criteria:
    checks:
      - {name: memory-growth, metric: monitors.memory-bytes, statistic: GrowthPerHour, max: 10Mi}
      - {name: memory, metric: monitors.memory-bytes, statistic: Max, max: 512Mi}
      - {name: file-growth, metric: monitors.files, statistic: GrowthPerHour, max: 10}
      - {name: thread-growth, metric: monitors.threads, statistic: GrowthPerHour, max: 5}
