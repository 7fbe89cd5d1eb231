# Tests of the alert rules for promtool. As on OpenShift, the scraper has overwritten the label `namespace`.
rule_files: [../../dashboards/alerts.yaml]
tests:
  - name: healthy operator has no alerts
    interval: 1m
    input_series:
      - {series: 'soak_build_info{version="1"}', values: 1x30}
      - {series: 'soak_cycles_total{namespace="soak-system",run_namespace="shop",run="a",outcome="Failed"}', values: 0x10 2x20}
      - {series: 'soak_cycles_total{namespace="soak-system",run_namespace="bank",run="a",outcome="Failed"}', values: 0x10 2x20}
      - {series: 'soak_alerts_firing{namespace="soak-system",run_namespace="shop",run="a",severity="Warning"}', values: 1x30}
      - {series: soak_injections_revert_failed, values: 0x30}
      - {series: 'soak_unreadable_statuses_total{kind="SoakRun"}', values: 0x30}
      - {series: 'soak_schedule_consecutive_failures{namespace="soak-system",run_namespace="shop",schedule="nightly"}', values: 2x30}
      - {series: 'soak_schedule_next_schedule_timestamp_seconds{namespace="soak-system",run_namespace="shop",schedule="nightly"}', values: 1200x30}
      - {series: soak_reconcile_queue_depth, values: 5x30}
      - {series: soak_reconcile_duration_seconds_count, values: 0+10x30}
      - {series: 'soak_reconcile_errors_total{class="conflict"}', values: 0+1x30}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}
  - name: each problem fires its alert in the namespace of the run
    interval: 1m
    input_series:
      - {series: 'soak_cycles_total{namespace="soak-system",run_namespace="shop",run="a",outcome="Failed"}', values: 0x10 3x20}
      - {series: 'soak_alerts_firing{namespace="soak-system",run_namespace="shop",run="a",severity="Critical"}', values: 1x30}
      - {series: soak_injections_revert_failed, values: 1x30}
      - {series: 'soak_unreadable_statuses_total{kind="SoakRun"}', values: 1x30}
      - {series: 'soak_schedule_consecutive_failures{namespace="soak-system",run_namespace="shop",schedule="nightly"}', values: 3x30}
      - {series: 'soak_schedule_next_schedule_timestamp_seconds{namespace="soak-system",run_namespace="shop",schedule="nightly"}', values: 600x30}
      - {series: soak_reconcile_queue_depth, values: 5x30}
      - {series: soak_reconcile_duration_seconds_count, values: 7x30}
      - {series: 'soak_reconcile_errors_total{class="panic"}', values: 0x10 1x20}
    promql_expr_test:
      - expr: count by (alertname, namespace) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SoakCyclesFail",namespace="shop"}', value: 1}
          - {labels: '{alertname="SoakMonitorCritical",namespace="shop"}', value: 1}
          - {labels: '{alertname="SoakRevertFails"}', value: 1}
          - {labels: '{alertname="SoakStatusUnreadable"}', value: 1}
          - {labels: '{alertname="SoakScheduleFails",namespace="shop"}', value: 1}
          - {labels: '{alertname="SoakScheduleOverdue",namespace="shop"}', value: 1}
          - {labels: '{alertname="SoakOperatorStuck"}', value: 1}
          - {labels: '{alertname="SoakOperatorPanics"}', value: 1}
          - {labels: '{alertname="SoakOperatorAbsent"}', value: 1}
