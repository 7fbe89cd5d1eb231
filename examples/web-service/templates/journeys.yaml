# Runs the tests of the service and the journeys in Chromium, while one WebSocket stays open. See ../README.md.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: journeys, namespace: web-service}
spec:
  parameters:
    - {name: scale, default: full, enum: [full, fast], description: "With fast, the run has one cycle instead of ten"}
    - {name: image, default: "localhost/web-service:1", description: Image with the service and its tests}
    - {name: browserImage, default: "localhost/web-service-browser:1", description: Image with Playwright and Chromium}
  runSpec:
    cycles: "${params.scale == 'fast' ? 1 : 10}"
    mutex: {name: chunker}
    results: {objectStore: {url: "file:///web-service"}}
    setup:
      - name: websocket
        timeout: 5m
        resource:
          successCondition: ready(object)
          failureCondition: object.status.phase == 'Failed'
          manifest:
            apiVersion: v1
            kind: Pod
            metadata: {name: websocket}
            spec:
              restartPolicy: Never
              terminationGracePeriodSeconds: 1
              containers:
                - name: browser
                  image: "${params.browserImage}"
                  command: [python3, /journeys/hold_socket.py]
                  env: &env [{name: PASSWORD, valueFrom: {secretKeyRef: {name: chunker, key: PASSWORD}}}]
                  startupProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, failureThreshold: 120}
                  volumeMounts: &mounts [{name: journeys, mountPath: /journeys}]
              volumes: &volumes [{name: journeys, configMap: {name: journeys}}]
    phases:
      - name: test
        steps:
          - name: tests
            pod:
              command: [python3, -m, operations.coverage_gate]
              artifacts: {}
              template: {spec: {containers: [{image: "${params.image}", envFrom: [{secretRef: {name: chunker}}]}]}}
          - name: journeys
            pod:
              command: [pytest, /journeys/test_journeys.py, -p, "no:cacheprovider", --html=/soak/artifacts/journeys.html, --self-contained-html]
              acceptedExitCodes: [1]               # the check below decides
              artifacts: {}
              template: {spec: {containers: [{image: "${params.browserImage}", env: *env, volumeMounts: *mounts}], volumes: *volumes}}
          - name: websocket-is-open
            timeout: 10s
            wait: {objectRef: {apiVersion: v1, kind: Pod, name: websocket}, successCondition: ready(object)}
    criteria:
      checks:
        - {name: pass-rate, metric: steps.journeys.outputs.passed, per: steps.journeys.outputs.journeys, statistic: Ratio, min: 0.95}
        - {name: line-coverage, metric: steps.tests.outputs.coveragePercent, statistic: Min, min: 80%}
