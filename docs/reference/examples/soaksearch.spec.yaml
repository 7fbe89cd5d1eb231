apiVersion: soak.dev/v1alpha1
kind: SoakSearch
metadata: {name: flaky-checkout, namespace: shop}
spec:
  serviceAccountName: soak-search        # creates the runs
  firstBad:                              # or minimalFaults, capacity or comparison
    parameter: version
    values: [1.42.0, 1.42.1, 1.42.2, 1.42.3]
  confidencePercent: 95
  maxRuns: 100
  maxDuration: 8h
  runsHistoryLimit: 5
  suspend: false
  abort: false
  notifications:
    type: Webhook
    secretName: chat
    body: {text: "${notification.escapedText}"}
  runTemplate:
    metadata:
      labels: {team: checkout}
      annotations: {soak.dev/git-commit: 1f2e3d4}
    spec:
      serviceAccountName: soak           # executes their steps
      templateRef: {name: checkout}
      cycles: 5
