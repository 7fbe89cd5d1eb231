# Restarts nginx ten times under load, and fails if users would notice.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: restarts}
spec:
  serviceAccountName: soak
  cycles: 10
  loads:
    - name: web
      workers: 2
      rate: 200
      http:
        requests: [{name: home, url: "http://web/"}]
  phases:
    - name: restart
      steps:
        - name: restart
          patch:
            objectRef: {apiVersion: apps/v1, kind: Deployment, name: web}
            patch: {spec: {template: {metadata: {annotations: {restarted-by: "${run.uid}-${run.attempt}-${cycle.number}"}}}}}
        - name: recovered
          wait:
            objectRef: {apiVersion: apps/v1, kind: Deployment, name: web}
            successCondition: ready(object)
  criteria:
    checks:
      - {name: errors, metric: loads.web, statistic: FailureRate, max: "0.1%"}
      - {name: recovery, metric: phases.restart, statistic: Max, max: 30s}
