groups:
  - name: chunker
    rules:
      - alert: HighErrorRate
        expr: sum(rate(chunking_operations_total{status="failure"}[5m])) / sum(rate(chunking_operations_total[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the operations fail"
          runbook: examples/web-service/runbooks.md#higherrorrate
      - alert: SlowResponse
        expr: histogram_quantile(0.99, sum by (le) (rate(chunking_duration_seconds_bucket[5m]))) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The P99 of the operations is {{ $value | humanizeDuration }}"
          runbook: examples/web-service/runbooks.md#slowresponse
      - alert: MemoryPoolExhausted
        expr: memory_pool_usage_bytes / memory_pool_max_bytes > 0.9
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory pool"
          runbook: examples/web-service/runbooks.md#memorypoolexhausted
      - alert: PartitionSkew
        expr: partition_skew_ratio > 2
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The largest partition has {{ $value | humanize }} times the mean number of rows"
          runbook: examples/web-service/runbooks.md#partitionskew
