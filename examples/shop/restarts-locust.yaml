# Restarts nginx ten times under the load of a Locust script, and fails if users would notice.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: restarts-locust}
spec:
  serviceAccountName: soak
  cycles: 10
  loads:
    - name: web
      workers: 2
      locust:
        image: localhost/locust:1
        users: 20
        host: http://web
        scriptFrom: {configMapKeyRef: {name: locust, key: locustfile.py}}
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
