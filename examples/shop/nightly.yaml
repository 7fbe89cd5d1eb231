# Places orders every night at 02:00 for at most four hours, and keeps seven results.
apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: nightly}
spec:
  serviceAccountName: soak-scheduler
  schedule: "0 2 * * *"
  timeZone: Etc/UTC
  successfulRunsHistoryLimit: 7
  failedRunsHistoryLimit: 7       # successful runs never replace failed ones
  runTemplate:
    spec:
      serviceAccountName: soak
      duration: 3h50m             # no cycle starts after this time
      activeDeadline: 4h          # a run that is still active fails
      cooldown: 1s
      phases:
        - name: order
          steps:
            - name: order
              http:
                service: {name: shop, port: 8080, path: /cgi-bin/order}
      criteria:
        checks:
          - {name: slowest-order, metric: phases.order, statistic: Max, max: 5s}
