# Releases a version through gates, a backup, a canary, the rollout and a smoke test. See ../README.md.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: release, namespace: web-service}
spec:
  parameters:
    - {name: version, rule: "value.matches('^[0-9A-Za-z.-]+$')", description: Name of the new version}
    - {name: image, default: "localhost/web-service:1", description: Image of the new version}
    - {name: switches, default: "", description: "Defects of the new version, such as errors=0.2"}
    - {name: scale, default: full, enum: [full, fast], description: "With fast, the canary gets half of the load for 20 seconds"}
  runSpec:
    cycles: 1
    mutex: {name: chunker}
    results: {objectStore: {url: "file:///web-service"}}
    phases:
      - name: gates
        steps:
          - name: gates
            parallel:
              - name: tests
                pod:
                  command: [python3, -m, operations.coverage_gate]
                  artifacts: {}
                  template: &operations {spec: {containers: [{image: "${params.image}", envFrom: [{secretRef: {name: chunker}}]}]}}
              - name: security
                pod: {image: "${params.image}", command: [bandit, --recursive, --severity-level=medium, /chunker]}
          - name: coverage
            assert:
              conditions:
                - {expression: 'steps["gates/tests"].outputs.coveragePercent >= 80', message: The tests cover less than 80 % of the lines}

      - name: backup
        steps:
          - {name: backup, pod: {command: [python3, -m, operations.backup], template: *operations}}
          - name: previous
            timeout: 2m
            wait: &stable-is-ready {objectRef: &stable {apiVersion: apps/v1, kind: Deployment, name: chunker}, successCondition: ready(object)}
            outputs:
              - {name: image, value: "object.spec.template.spec.containers[0].image"}
              - {name: version, value: object.spec.template.metadata.annotations.version}
              - {name: switches, value: object.spec.template.metadata.annotations.switches}

      - name: canary
        steps:
          - name: configure-canary
            patch:
              objectRef: &canary {apiVersion: apps/v1, kind: Deployment, name: chunker-canary}
              type: Strategic
              patch: &new-version
                spec:
                  template:
                    metadata: {annotations: {version: "${params.version}", switches: "${params.switches}"}}
                    spec: {containers: [{name: chunker, image: "${params.image}"}]}
          - {name: start-canary, timeout: 2m, scale: {objectRef: *canary, replicas: 1}}
          - name: traffic
            load:
              rate: &rate "${params.scale == 'fast' ? 60 : 120}"
              duration: "${params.scale == 'fast' ? '20s' : '5m'}"
              warmUp: 2s
              http:
                auth: &auth {bearerToken: {secretKeyRef: {name: chunker, key: TOKEN}}}
                requests:
                  - {name: stable, weight: 9, method: POST, url: "http://chunker:8080/api/preview", body: &job '{"text": "A river flows.", "strategy": "hybrid"}'}
                  - {name: canary, weight: 1, method: POST, url: "http://chunker-canary:8080/api/preview", body: *job}
          - name: compare
            assert:
              conditions:
                - expression: loads.traffic.byName.canary.failureRate <= loads.traffic.byName.stable.failureRate + 0.01
                  message: >-
                    The canary failed ${loads.traffic.byName.canary.failures} of ${loads.traffic.byName.canary.requests} requests,
                    and the stable version ${loads.traffic.byName.stable.failures} of ${loads.traffic.byName.stable.requests}
                - expression: loads.traffic.byName.canary.p99Seconds <= 1.5 * loads.traffic.byName.stable.p99Seconds + 0.2
                  message: >-
                    The P99 of the canary is ${loads.traffic.byName.canary.p99Seconds} s,
                    and that of the stable version ${loads.traffic.byName.stable.p99Seconds} s

      - name: rollout
        steps:
          - name: rollout-traffic
            background: true
            load:
              rate: *rate
              http: {auth: *auth, requests: [{name: preview, method: POST, url: "http://chunker:8080/api/preview", body: *job}]}
          - {name: update, patch: {objectRef: *stable, type: Strategic, patch: *new-version}}
          - {name: updated, timeout: 5m, wait: *stable-is-ready}
          - {name: old-pods-stop, sleep: {duration: 3s}}
          - {name: smoke, pod: {command: [python3, -m, operations.smoke, "${params.version}"], template: *operations}}
          - name: rollout-errors
            assert:
              conditions:
                - {expression: 'loads["rollout-traffic"].failureRate < 0.05', message: At least 5 % of the requests failed during the rollout}

      - name: remove-canary
        finally: true
        steps:
          - {name: stop-canary, timeout: 2m, scale: {objectRef: *canary, replicas: 0}}

      - name: roll-back
        finally: true
        when: phases.rollout.outcome in ['Failed', 'Inconclusive']
        steps:
          - name: restore
            patch:
              objectRef: *stable
              type: Strategic
              patch:
                spec:
                  template:
                    metadata: {annotations: {version: "${steps.previous.outputs.version}", switches: "${steps.previous.outputs.switches}"}}
                    spec: {containers: [{name: chunker, image: "${steps.previous.outputs.image}"}]}
          - {name: restored, timeout: 5m, wait: *stable-is-ready}
