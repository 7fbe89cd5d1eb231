# Without a defect, the run succeeds.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: good, namespace: ci-soak}
spec:
  serviceAccountName: soak
  templateRef: {name: ci-soak}
  cycles: 4
  parameters:
    - {name: pause, value: 0s}
    - {name: sampleInterval, value: 2s}
  # In a run of a minute, a few pages of warm-up already exceed the template's 1Mi per hour.
  criteria:
    checks:
      - {name: memory-leak, metric: monitors.memory-bytes, statistic: GrowthPerHour, max: 10Mi}
      - {name: cache-hits, metric: steps.environment.outputs.cacheHit, statistic: Mean, min: "0.9"}
