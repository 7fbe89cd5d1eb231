# Validates the monitoring, and then judges the service under load. See ../README.md.
#
#   Profile   Users  New users per second  Cycles  Cycle
#   ramp      100    10                    5       1m
#   stress    500    50                    10      1m
#   soak-1h   50     5                     12      5m
#   soak-8h   50     5                     96      5m
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: load, namespace: web-service}
spec:
  parameters:
    - {name: profile, default: ramp, enum: [ramp, stress, soak-1h, soak-8h], description: Number of users and duration}
    - name: scale
      default: full
      enum: [full, fast]
      description: With fast, the run has a tenth of the users, of the arrivals and of the size of large documents, and three short cycles
    - {name: switches, default: "", description: "Defects to plant after the validation, such as errors=0.2"}
    - {name: prometheus, default: "http://prometheus.web-service.svc:9090", description: URL at which the operator reaches Prometheus}
    - {name: image, default: "localhost/web-service:1", description: Image with the programs of the steps}
  runSpec:
    cycles: "${params.scale == 'fast' ? 3 : {'ramp': 5, 'stress': 10, 'soak-1h': 12, 'soak-8h': 96}[params.profile]}"
    mutex: {name: chunker}
    results: {objectStore: {url: "file:///web-service"}}

    setup:
      - &reset
        name: reset
        retry: {limit: 3}
        http: {method: PUT, service: {name: chunker, port: 8080, path: /switches}}
      - name: targets
        retry: {limit: 6}
        http:
          service: {name: prometheus, port: 9090, path: "/api/v1/targets?state=active"}
          successCondition: >-
            response.json.data.activeTargets.all(target, target.health == 'up') &&
            response.json.data.activeTargets.exists(target, target.labels.job == 'chunker')
      - name: alertmanager
        http: {service: {name: alertmanager, port: 9093, path: /api/v2/status}}
      - name: validate
        parallel:
          - name: metrics
            pod:
              command: [python3, -m, operations.metrics]
              template: &operations {spec: {containers: [{image: "${params.image}", envFrom: [{secretRef: {name: chunker}}]}]}}
          - name: telemetry
            pod: {command: [python3, -m, operations.telemetry], template: *operations}
      - name: monitoring-works
        assert:
          conditions:
            - expression: steps["validate/metrics"].outputs.counterIncrease == 100
              message: 100 requests increased the counter by ${steps["validate/metrics"].outputs.counterIncrease}
            - expression: steps["validate/metrics"].outputs.panelsWithData == 5
              message: 'Panels without data: ${steps["validate/metrics"].outputs.emptyPanels}'
            - {expression: 'steps["validate/telemetry"].outputs.spans > 0', message: Jaeger lacks the trace of a request}
            - {expression: 'steps["validate/telemetry"].outputs.logLines > 0', message: No log line has the trace ID of a request}
      - name: plant
        when: params.switches != ''
        http: {method: PUT, service: {name: chunker, port: 8080, path: "/switches?${params.switches}"}}

    loads:
      - name: users
        workers: 2
        warmUp: "${params.scale == 'fast' ? '5s' : '10s'}"
        locust:
          image: localhost/locust:1
          scriptFrom: {configMapKeyRef: {name: locustfile, key: locustfile.py}}
          host: http://chunker:8080
          users: "${int({'ramp': 100, 'stress': 500, 'soak-1h': 50, 'soak-8h': 50}[params.profile]) / int(params.scale == 'fast' ? 10 : 1)}"
          spawnRate: "${ {'ramp': 10, 'stress': 50, 'soak-1h': 5, 'soak-8h': 5}[params.profile] }"
        env:
          - {name: DOCUMENT_SCALE, value: "${params.scale == 'fast' ? '0.1' : '1'}"}
          - {name: PASSWORD, valueFrom: {secretKeyRef: {name: chunker, key: PASSWORD}}}
      # A user of Locust waits for each response. These requests arrive even if the service is slow.
      - name: arrivals
        rate: "${params.scale == 'fast' ? 12 : 120}"
        http:
          auth: {bearerToken: {secretKeyRef: {name: chunker, key: TOKEN}}}
          variables: [{name: STRATEGY, values: [character, recursive, markdown, semantic, hierarchical, hybrid]}]
          requests:
            - name: preview
              method: POST
              url: http://chunker:8080/api/preview
              body: '{"text": "A river flows to the sea. The sea is salty. Clouds bring rain.", "strategy": "$(STRATEGY)"}'
              bodyContains: A river flows

    phases:
      - name: serve
        steps:
          - name: measure
            parallel:
              - name: time
                sleep: {duration: "${params.scale == 'fast' ? '12s' : params.profile.startsWith('soak') ? '5m' : '1m'}"}
              - name: strategies
                pod: {command: [python3, -m, operations.baseline], template: *operations}
          - name: criteria
            assert:
              conditions:
                - expression: loads.users.failureRate < 0.05 && loads.arrivals.failureRate < 0.05
                  message: At least 5 % of the requests failed
                - expression: loads.users.p99Seconds < 2 && loads.arrivals.p99Seconds < 2
                  message: The P99 is 2 s or more
                - expression: "params.profile != 'stress' || loads.users.rate > (params.scale == 'fast' ? 10 : 100)"
                  message: The users sent only ${loads.users.rate} requests per second
                - expression: loads.users.byName.websocket.failureRate < 0.01
                  message: At least 1 % of the WebSockets were dropped
                - expression: >-
                    steps["measure/strategies"].outputs.all(name, !name.endsWith('Percent') || steps["measure/strategies"].outputs[name] <= 10)
                  message: A strategy is more than 10 % slower than the baseline

    cleanup: [*reset]

    monitors:
      - {name: pods, podHealth: {selector: &stable {matchLabels: {app: chunker, track: stable}}, policy: FailCycle}}
      - name: resources
        interval: &interval "${params.scale == 'fast' ? '2s' : '15s'}"
        podLeaks: {selector: *stable}
      - name: error-ratio
        interval: *interval
        promql:
          url: "${params.prometheus}"
          query: >-
            sum(rate(chunking_operations_total{status="failure"}[${params.scale == 'fast' ? '10s' : '1m'}])) /
            sum(rate(chunking_operations_total[${params.scale == 'fast' ? '10s' : '1m'}]))
      - name: p99-seconds
        interval: *interval
        promql:
          url: "${params.prometheus}"
          query: >-
            histogram_quantile(0.99, sum by (le) (rate(chunking_duration_seconds_bucket[${params.scale == 'fast' ? '10s' : '1m'}])))
      - name: skew
        interval: *interval
        promql: {url: "${params.prometheus}", query: max(partition_skew_ratio)}

    criteria:
      checks:
        - {name: user-errors, metric: loads.users, statistic: FailureRate, max: 5%}
        - {name: user-latency, metric: loads.users.latency, statistic: P99, max: 2s}
        - {name: arrival-errors, metric: loads.arrivals, statistic: FailureRate, max: 5%}
        - {name: arrival-latency, metric: loads.arrivals.latency, statistic: P99, max: 2s}
        - name: throughput
          metric: loads.users.rate
          statistic: Mean
          min: "${int({'ramp': 20, 'stress': 100, 'soak-1h': 10, 'soak-8h': 10}[params.profile]) / int(params.scale == 'fast' ? 10 : 1)}"
        - {name: dropped-websockets, metric: loads.users.requests.websocket, statistic: FailureRate, max: 1%}
        - {name: service-errors, metric: monitors.error-ratio, statistic: Mean, max: 5%}
        - {name: service-latency, metric: monitors.p99-seconds, statistic: Mean, max: 2s}
        - {name: partition-skew, metric: monitors.skew, statistic: Max, max: 1.5}
        - {name: slow-character, metric: steps.measure/strategies.outputs.characterSlowdownPercent, statistic: Mean, max: 10%}
        - {name: slow-recursive, metric: steps.measure/strategies.outputs.recursiveSlowdownPercent, statistic: Mean, max: 10%}
        - {name: slow-markdown, metric: steps.measure/strategies.outputs.markdownSlowdownPercent, statistic: Mean, max: 10%}
        - {name: slow-semantic, metric: steps.measure/strategies.outputs.semanticSlowdownPercent, statistic: Mean, max: 10%}
        - {name: slow-hierarchical, metric: steps.measure/strategies.outputs.hierarchicalSlowdownPercent, statistic: Mean, max: 10%}
        - {name: slow-hybrid, metric: steps.measure/strategies.outputs.hybridSlowdownPercent, statistic: Mean, max: 10%}
