# Injects five faults under load, while a client stores documents. See ../README.md.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: faults, namespace: web-service}
spec:
  parameters:
    - {name: scale, default: full, enum: [full, fast], description: "With fast, the run has a fifth of the arrivals, one cycle and short pauses"}
    - {name: image, default: "localhost/web-service:1", description: Image with the programs of the steps}
  runSpec:
    cycles: "${params.scale == 'fast' ? 1 : 10}"
    mutex: {name: chunker}
    results: {objectStore: {url: "file:///web-service"}}
    loads:
      - name: arrivals
        rate: "${params.scale == 'fast' ? 24 : 120}"
        http:
          auth: {bearerToken: {secretKeyRef: {name: chunker, key: TOKEN}}}
          requests:
            - {name: preview, weight: 9, method: POST, url: "http://chunker:8080/api/preview", body: &job '{"text": "A river flows.", "strategy": "hybrid"}'}
            - {name: store, method: POST, url: "http://chunker:8080/api/documents", body: *job}
    phases:
      - name: faults
        steps:
          - name: documents
            background: true
            pod:
              command: [python3, -m, operations.documents]
              template: {spec: {terminationGracePeriodSeconds: 120, containers: [{image: "${params.image}", envFrom: [{secretRef: {name: chunker}}]}]}}
          # This time shows what is normal for the load.
          - {name: calm, sleep: &pause {duration: "${params.scale == 'fast' ? '8s' : '1m'}"}}

          - name: kill-pod
            inject:
              template:
                target: &service {selector: {matchLabels: {app: chunker, track: stable}}}
                podKill: {force: true}
                effect: &not-ready {objectRef: &deployment {apiVersion: apps/v1, kind: Deployment, name: chunker}, successCondition: "!ready(object)"}
                recovery: &ready {load: arrivals, objectRef: *deployment, successCondition: ready(object), timeout: 30s}
          - {name: after-kill, sleep: *pause}

          - name: pause-database
            inject:
              template:
                target: &database {selector: {matchLabels: {app: postgres}}}
                process: {signal: SIGSTOP}
                duration: 12s
                recovery: &recovered {load: arrivals, timeout: 30s}
          - {name: after-pause, sleep: *pause}

          - name: latency
            inject:
              template:
                target: *database
                network: {peerSelector: &clients {matchLabels: {app: chunker}}, delay: 200ms}
                duration: 12s
                recovery: *recovered
          - {name: after-latency, sleep: *pause}

          - name: partition
            inject:
              template:
                target: *database
                network: {peerSelector: *clients}
                duration: 12s
                recovery: *recovered
          - {name: after-partition, sleep: *pause}

          # On this signal, the service allocates more memory than its container may use. With cgroup v1, a `stress` fault would only get
          # its own process killed.
          - name: exhaust-memory
            inject:
              template:
                target: *service
                process: {signal: SIGUSR1}
                effect: *not-ready
                recovery: *ready
          - {name: after-memory, sleep: *pause}

          - name: criteria
            assert:
              conditions:
                - {expression: loads.arrivals.failureRate < 0.05, message: At least 5 % of the requests failed}
    monitors:
      - {name: pods, podHealth: *service}
    criteria:
      checks:
        - {name: errors, metric: loads.arrivals, statistic: FailureRate, max: 5%}
        # Writes must fail without the database, or these faults have tested nothing.
        - {name: pause-has-effect, metric: loads.arrivals.requests.store, statistic: FailureRate, during: {injection: pause-database}, min: 5%}
        - {name: partition-has-effect, metric: loads.arrivals.requests.store, statistic: FailureRate, during: {injection: partition}, min: 5%}
        - {name: stored-documents, metric: steps.documents.outputs.stored, statistic: Min, min: 20}
        - {name: lost-documents, metric: steps.documents.outputs.lost, statistic: Max, max: 0}
