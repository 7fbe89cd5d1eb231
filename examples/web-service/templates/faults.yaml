# Injects five faults under load, while a client stores documents. See docs/examples/web-service.md.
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
          - name: service
            wait: {objectRef: {apiVersion: v1, kind: Service, name: chunker}, successCondition: has(object.spec.clusterIP)}
            outputs: [{name: health, value: "'http://' + object.spec.clusterIP + ':8080/healthz/database'"}]
          - name: proxy
            wait: {objectRef: {apiVersion: v1, kind: Service, name: database}, successCondition: has(object.spec.clusterIP)}
            outputs: [{name: url, value: "'http://' + object.spec.clusterIP + ':8474'"}]
          - name: documents
            background: true
            pod:
              command: [python3, -m, operations.documents]
              template: {spec: {terminationGracePeriodSeconds: 120, containers: [{image: "${params.image}", envFrom: [{secretRef: {name: chunker}}]}]}}

          - name: kill-pod
            inject:
              template:
                target: &service {selector: {matchLabels: {app: chunker, track: stable}}}
                podKill: {force: true}
                effect: &not-ready {objectRef: &deployment {apiVersion: apps/v1, kind: Deployment, name: chunker}, successCondition: "!ready(object)"}
                recovery: &ready {objectRef: *deployment, successCondition: ready(object), timeout: 30s}
          - {name: after-kill, sleep: &pause {duration: "${params.scale == 'fast' ? '8s' : '1m'}"}}

          - name: pause-database
            inject:
              template:
                target: &database {selector: {matchLabels: {app: postgres}}}
                process: {signal: SIGSTOP}
                duration: 12s
                effect: &unreachable {probe: {url: "${steps.service.outputs.health}", successCondition: response.status != 200}}
                recovery: &reachable {probe: {url: "${steps.service.outputs.health}", successCondition: response.status == 200}, timeout: 30s}
          - {name: after-pause, sleep: *pause}

          - name: latency
            inject:
              template:
                toxiproxy: {url: "${steps.proxy.outputs.url}", proxies: [postgres], type: latency, attributes: {latency: 200}}
                duration: 12s
                recovery: *reachable
          - {name: after-latency, sleep: *pause}

          - name: partition
            inject:
              template:
                target: *database
                network: {peerSelector: {matchLabels: {app: toxiproxy}}}
                duration: 12s
                effect: *unreachable
                recovery: *reachable
          - {name: after-partition, sleep: *pause}

          # On this signal, the service allocates more memory than its container may use.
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
        - {name: stored-documents, metric: steps.documents.outputs.stored, statistic: Min, min: 20}
        - {name: lost-documents, metric: steps.documents.outputs.lost, statistic: Max, max: 0}
