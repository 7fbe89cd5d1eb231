# Finds out whether previews are slower in version 1.43.0.
apiVersion: soak.dev/v1alpha1
kind: SoakSearch
metadata: {name: comparison, namespace: web-service}
spec:
  serviceAccountName: search
  maxDuration: 25m
  comparison: {parameter: version, baseline: 1.42.0, candidate: 1.43.0, checks: [latency], pairs: 6, placeParameter: place}
  runTemplate:
    spec:
      serviceAccountName: search-runs
      templateRef: {name: search-load}
      parameters: [{name: duration, value: 5s}]
