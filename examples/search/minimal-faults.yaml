# Finds the faults that make the page fail.
apiVersion: soak.dev/v1alpha1
kind: SoakSearch
metadata: {name: minimal-faults, namespace: web-service}
spec:
  serviceAccountName: search
  maxDuration: 25m
  minimalFaults: {}
  runTemplate:
    spec: {serviceAccountName: search-runs, templateRef: {name: search-faults}}
