# Finds the version from which previews fail more often.
apiVersion: soak.dev/v1alpha1
kind: SoakSearch
metadata: {name: first-bad, namespace: web-service}
spec:
  serviceAccountName: search
  maxDuration: 25m
  confidencePercent: 99
  firstBad:
    parameter: version
    values: [1.42.0, 1.42.1, 1.42.2, 1.42.3, 1.42.4, 1.42.5, 1.42.6, 1.42.7]
  runTemplate:
    spec: {serviceAccountName: search-runs, templateRef: {name: search-previews}}
