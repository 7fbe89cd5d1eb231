apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: nightly, namespace: shop}
spec:
  serviceAccountName: soak-scheduler     # creates the runs
  schedule: "0 22 * * 1-5"
  timeZone: Europe/Berlin
  startingDeadline: 1h
  concurrencyPolicy: Forbid
  successfulRunsHistoryLimit: 10
  failedRunsHistoryLimit: 20
  rememberedRuns: 1000
  suspend: false
  # workloadSelector: {matchLabels: {tier: application}}    # requires test in the run template
  # night: {parallelism: 2, deadline: 10h, link: "https://soak.example.com", notifyOnlyChanges: true}
  runTemplate:
    metadata:
      labels: {series: nightly}
      annotations: {soak.dev/git-commit: 1f2e3d4}
    spec:
      serviceAccountName: soak           # executes their steps
      cycles: 100
      phases:
        - name: check
          steps: [{name: web, http: {url: "http://shop.shop.svc"}}]
