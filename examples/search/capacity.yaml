# Finds the highest rate of previews at which the median latency stays below its limit.
apiVersion: soak.dev/v1alpha1
kind: SoakSearch
metadata: {name: capacity, namespace: web-service}
spec:
  serviceAccountName: search
  maxDuration: 25m
  capacity: {parameter: rate, min: 10, max: 160, precisionPercent: 10}
  runTemplate:
    spec: {serviceAccountName: search-runs, templateRef: {name: search-load}}
