# Restarts the shop ten times under HTTP checks.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: restarts}
spec:
  serviceAccountName: soak
  cycles: 10
  cooldown: 10s
  monitors:
    - name: shop
      interval: 2s                # also the timeout of a request
      http:
        service: {name: shop, port: 8080}
  phases:
    - name: restart
      steps:
        - name: restart
          patch:
            objectRef: {apiVersion: apps/v1, kind: Deployment, name: shop}
            patch:
              spec:
                template:
                  metadata:
                    annotations: {restarted-by: "${run.uid}-${run.attempt}-${cycle.number}"}
        - name: recovered
          timeout: 2m
          wait:
            objectRef: {apiVersion: apps/v1, kind: Deployment, name: shop}
            successCondition: ready(object)
  criteria:
    earlyStop: WhenSettled
    checks:
      - {name: errors, metric: monitors.shop, statistic: FailureRate, max: "1%"}
      - {name: recovery, metric: phases.restart, statistic: Max, max: 30s}
