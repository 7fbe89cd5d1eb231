# Alert rules for Prometheus. Load this file as a rule file, or set the chart value metrics.prometheusRule.enabled.
groups:
  - name: soak-operator
    rules:
      - alert: SoakCyclesFail
        expr: sum by (run_namespace, run) (increase(soak_cycles_total{outcome="Failed"}[1h])) >= 3
        labels: {severity: warning, namespace: "{{ $labels.run_namespace }}"}
        annotations:
          summary: "{{ $value | humanize }} cycles of run {{ $labels.run_namespace }}/{{ $labels.run }} failed within an hour."
          action: "kubectl -n {{ $labels.run_namespace }} describe soakrun {{ $labels.run }}"
          runbook_url: docs/troubleshooting.md#soakcyclesfail
      - alert: SoakMonitorCritical
        expr: sum by (run_namespace, run) (soak_alerts_firing{severity="Critical"}) > 0
        labels: {severity: critical, namespace: "{{ $labels.run_namespace }}"}
        annotations:
          summary: "{{ $value }} critical alerts of run {{ $labels.run_namespace }}/{{ $labels.run }} are firing."
          action: "kubectl -n {{ $labels.run_namespace }} get soakrun {{ $labels.run }} -o jsonpath='{.status.alerts.items}'"
          runbook_url: docs/troubleshooting.md#soakmonitorcritical
      - alert: SoakRevertFails
        expr: sum(soak_injections_revert_failed) > 0
        labels: {severity: critical}
        annotations:
          summary: "The operator fails to revert the faults of {{ $value }} injections."
          action: "Run `kubectl get failureinjections --all-namespaces`. Describe each injection with the phase Reverting or the reason LeftBehind."
          runbook_url: docs/troubleshooting.md#soakrevertfails
      # The operator usually finds such a status before the first scrape, so `increase` would miss it.
      - alert: SoakStatusUnreadable
        expr: sum by (kind) (soak_unreadable_statuses_total) > 0
        labels: {severity: critical}
        annotations:
          summary: "Since its start, the operator has failed to parse the status of a {{ $labels.kind }}. A fault can remain active."
          action: "Run `kubectl get events --all-namespaces --field-selector reason=StatusUnreadable`, and correct the cause. A restart of the operator resets the alert."
          runbook_url: docs/troubleshooting.md#soakstatusunreadable
      - alert: SoakScheduleFails
        expr: soak_schedule_consecutive_failures >= 3
        labels: {severity: warning, namespace: "{{ $labels.run_namespace }}"}
        annotations:
          summary: "The last {{ $value }} runs of schedule {{ $labels.run_namespace }}/{{ $labels.schedule }} did not succeed."
          action: "kubectl -n {{ $labels.run_namespace }} describe soakschedule {{ $labels.schedule }}"
          runbook_url: docs/troubleshooting.md#soakschedulefails
      - alert: SoakScheduleOverdue
        expr: time() - soak_schedule_next_schedule_timestamp_seconds > 900
        labels: {severity: critical, namespace: "{{ $labels.run_namespace }}"}
        annotations:
          summary: "Schedule {{ $labels.run_namespace }}/{{ $labels.schedule }} is overdue: a run should have started {{ $value | humanizeDuration }} ago."
          action: "kubectl -n {{ $labels.run_namespace }} describe soakschedule {{ $labels.schedule }}, and read the operator's log."
          runbook_url: docs/troubleshooting.md#soakscheduleoverdue
      - alert: SoakOperatorStuck
        expr: min_over_time(soak_reconcile_queue_depth[10m]) > 0 and rate(soak_reconcile_duration_seconds_count[10m]) == 0
        labels: {severity: critical}
        annotations:
          summary: "Runs are queued, but the operator does not reconcile them."
          action: "Read the log of the operator's pod. You can restart the pod without losing runs."
          runbook_url: docs/troubleshooting.md#soakoperatorstuck
      - alert: SoakOperatorPanics
        expr: increase(soak_reconcile_errors_total{class="panic"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A reconcile panicked because of a bug in the operator. Other runs continue."
          action: "Report the log line with `panicked` and the manifest of the object that it names."
          runbook_url: docs/troubleshooting.md#soakoperatorpanics
      - alert: SoakOperatorAbsent
        expr: absent(soak_build_info)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus receives no metrics from the operator. Runs may not make progress."
          action: "kubectl get deployments --all-namespaces --selector app.kubernetes.io/name=soak-operator"
          runbook_url: docs/troubleshooting.md#soakoperatorabsent
