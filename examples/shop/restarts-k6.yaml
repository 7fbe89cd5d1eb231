# Restarts nginx ten times under the load of a k6 script, and fails if users would notice.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: restarts-k6}
spec:
  serviceAccountName: soak
  cycles: 10
  loads:
    - name: web
      workers: 2
      k6:
        image: localhost/k6:1
        script: |
          import http from 'k6/http';
          export const options = { scenarios: { web: { executor: 'constant-arrival-rate', rate: 200, duration: '1h', preAllocatedVUs: 300 } } };
          export default () => { http.get('http://web/', { timeout: '2s' }); };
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
