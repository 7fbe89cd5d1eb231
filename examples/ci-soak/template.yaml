# Repeats the checks of a repository for hours or days. Each cycle is one iteration. See README.md.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: ci-soak, namespace: ci-soak}
spec:
  parameters:
    - {name: hours, type: Number, default: "24", minimum: "0.1", maximum: "72", description: Duration of the run}
    - {name: iterationTimeout, type: Duration, default: 30m, minimum: 1m, maximum: 6h, description: Time limit of an iteration}
    - {name: pause, type: Duration, default: 10m, minimum: 0s, maximum: 1h, description: Time between two iterations}
    - {name: validationTimeout, type: Duration, default: 15m, minimum: 10s, maximum: 6h, description: Time limit of each section}
    - {name: retention, type: Duration, default: 7d, minimum: 1d, maximum: 90d, description: Time for which results are kept}
    - {name: interpreter, default: python3, rule: "value.matches('^(/.*/)?python[0-9.]*$')", description: Python in the image}
    - {name: image, default: "localhost/ci-soak:1", description: Image with the harness and the repository}
    - {name: sampleInterval, type: Duration, default: 15s, minimum: 1s, maximum: 10m, description: Interval of the monitors}
    - {name: defect, default: "", rule: "value.matches('^[a-z-]*$')", description: Patch in defects/ to apply}
    - {name: defectIteration, type: Integer, default: "0", minimum: "0", description: "Iteration with the defect, or 0 for the whole run"}
  runSpec:
    duration: "${int(math.round(double(params.hours) * 60.0))}m"
    cooldown: "${params.pause}"
    setupTimeout: "${params.iterationTimeout}"
    cycleTimeout: "${params.iterationTimeout}"
    failurePolicy: {maxConsecutiveFailures: 3}
    criteria:
      minSuccessRate: "0.95"
      checks:
        - {name: memory-leak, metric: monitors.memory-bytes, statistic: GrowthPerHour, max: 1Mi}
        - {name: file-leak, metric: monitors.files, statistic: GrowthPerHour, max: 0}
        - {name: thread-leak, metric: monitors.threads, statistic: GrowthPerHour, max: 0}
        - {name: cache-hits, metric: steps.environment.outputs.cacheHit, statistic: Mean, min: "0.9"}
    results:
      objectStore:
        url: file:///ci-soak
        maxBytesPerRun: 450000000
        retention: {maxAge: "${params.retention}"}
    notifications:
      secretName: chat
      body: {text: "${notification.escapedText}"}

    # The setup runs all sections once, so a broken harness ends the run before its first iteration.
    setup:
      - &environment
        name: environment
        pod:
          args: [environment]
          artifacts: {}
          template: &runner
            spec:
              automountServiceAccountToken: false
              containers:
                - image: "${params.image}"
                  command: &harness ["${params.interpreter}", /ci-soak/harness.py]
                  env:
                    # Unlike SOAK_CYCLE, cycle.number keeps its value in `kubectl soak reproduce`.
                    - {name: ITERATION, value: "${string(cycle.number)}"}
                    - &defect {name: DEFECT, value: "${int(params.defectIteration) in [0, cycle.number] ? params.defect : ''}"}
                    - {name: TIMEOUT, value: "${params.validationTimeout}"}
                    - {name: PYTHONUNBUFFERED, value: "1"}
                    - {name: CI_TOKEN, valueFrom: {secretKeyRef: {name: ci, key: token}}}
                  resources: &resources {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 512Mi}}
                  securityContext: &security {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
                  volumeMounts: &mounts
                    - {name: workspace, mountPath: /workspace}
                    - {name: tmp, mountPath: /tmp}
              volumes: &volumes
                - {name: workspace, persistentVolumeClaim: {claimName: workspace}}
                - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 16Mi}}
      - &sections
        name: sections
        failFast: false
        parallel:
          - name: linters
            timeout: "${params.validationTimeout}"
            pod: {template: *runner, args: [section, checks.py, linters]}
          - name: tests
            timeout: "${params.validationTimeout}"
            pod:
              template: *runner
              args: [section, -m, pytest, --numprocesses=2, --reruns=1, --junitxml=/soak/artifacts/junit.xml]
              artifacts: {}
          - name: dry-runs
            timeout: "${params.validationTimeout}"
            pod: {template: *runner, args: [section, checks.py, dry-runs]}
          - name: dashboards
            timeout: "${params.validationTimeout}"
            pod: {template: *runner, args: [section, checks.py, dashboards]}
          - name: secrets
            timeout: "${params.validationTimeout}"
            pod: {template: *runner, args: [section, checks.py, secrets]}
      - &clean
        name: clean
        pod: {template: *runner, args: [clean]}
      - name: address
        apply:
          manifest:
            apiVersion: v1
            kind: Service
            metadata: {name: "words-${run.uid}"}
            spec: {selector: {words: "${run.uid}"}, ports: [{port: 8080}]}
      - name: service
        timeout: 5m
        resource:
          successCondition: ready(object)
          failureCondition: object.status.phase == 'Failed'
          manifest:
            apiVersion: v1
            kind: Pod
            metadata: {labels: {words: "${run.uid}"}}
            spec:
              restartPolicy: Never                 # a restart would hide a leak
              automountServiceAccountToken: false
              terminationGracePeriodSeconds: 1
              containers:
                - name: words
                  image: "${params.image}"
                  command: *harness
                  args: [serve, -m, words, serve]
                  env: [*defect, {name: HOME, value: /workspace}]
                  startupProbe: {httpGet: {path: /status, port: 8080}, periodSeconds: 1, failureThreshold: 120}
                  resources: *resources
                  securityContext: *security
                  volumeMounts: *mounts
              volumes: *volumes

    phases:
      - name: environment
        steps: [*environment]
      - name: validate
        steps:
          - name: request
            retry: {limit: 2, when: failure.reason == 'ConnectionFailed'}
            http:
              service: {name: "words-${run.uid}", port: 8080, path: "/count?text=day+after+day"}
              successCondition: response.status == 200 && response.json.day == 2
          - *sections
      - name: summary
        finally: true
        steps:
          - name: summary
            pod: {template: *runner, args: [summary, linters, tests, dry-runs, dashboards, secrets], artifacts: {}}
      - name: clean
        finally: true
        steps: [*clean]

    cleanup:
      - name: finish
        pod: {template: *runner, args: [finish]}

    # The service doesn't exist during most of the setup. The monitors then have no sample.
    monitors:
      - name: memory-bytes
        interval: "${params.sampleInterval}"
        http: &status {service: {name: "words-${run.uid}", port: 8080, path: /status}}
        value: response.json.memoryBytes
        alerts: [{name: MemoryNearLimit, when: value != null && value > 450000000, policy: FailRun}]
      - name: files
        interval: "${params.sampleInterval}"
        http: *status
        value: response.json.openFiles
        alerts: [{name: TooManyFiles, when: value != null && value > 900, policy: FailRun}]
      - name: threads
        interval: "${params.sampleInterval}"
        http: *status
        value: response.json.threads
        alerts: [{name: TooManyThreads, when: value != null && value > 500, policy: FailRun}]
      - name: free-disk-bytes
        interval: "${params.sampleInterval}"
        http: *status
        value: response.json.freeDiskBytes
        alerts: [{name: DiskNearlyFull, when: value != null && value < 100000000, policy: FailCycle}]
