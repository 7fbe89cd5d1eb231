# Fires each alert with a switch of the service, and reads it from Alertmanager. See ../README.md.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: alerts, namespace: web-service}
spec:
  parameters:
    - {name: scale, default: full, enum: [full, fast], description: "With fast, the rules must wait for seconds instead of minutes"}
  runSpec:
    cycles: 1
    mutex: {name: chunker}
    results: {objectStore: {url: "file:///web-service"}}
    setup:
      - &reset
        name: reset
        retry: {limit: 3}
        http: {method: PUT, service: {name: chunker, port: 8080, path: /switches}}
      - name: no-alert
        retry: &poll {limit: 6, backoff: "${params.scale == 'fast' ? '1s' : '15s'}"}
        http:
          service: &alerts {name: alertmanager, port: 9093, path: /api/v2/alerts}
          successCondition: "!response.json.exists(alert, has(alert.annotations.runbook))"
    loads:
      - name: arrivals
        rate: 20
        http:
          auth: {bearerToken: {secretKeyRef: {name: chunker, key: TOKEN}}}
          requests:
            - {name: store, method: POST, url: "http://chunker:8080/api/documents", body: '{"text": "A river flows.", "strategy": "hybrid"}'}
    # Each switch replaces the previous one. The pause is the time for which the rule waits.
    phases:
      - name: high-error-rate
        steps:
          - {name: switch, http: {method: PUT, service: {name: chunker, port: 8080, path: "/switches?errors=0.5"}}}
          - {name: pending, sleep: {duration: "5${params.scale == 'fast' ? 's' : 'm'}"}}
          - name: high-error-rate
            retry: *poll
            http: {service: *alerts, successCondition: "response.json.exists(alert, alert.labels.alertname == 'HighErrorRate')"}
            outputs: [{name: runbook, value: "response.json.filter(alert, alert.labels.alertname == 'HighErrorRate')[0].annotations.runbook"}]
      - name: slow-response
        steps:
          - {name: switch, http: {method: PUT, service: {name: chunker, port: 8080, path: "/switches?delay=3"}}}
          - {name: pending, sleep: {duration: "10${params.scale == 'fast' ? 's' : 'm'}"}}
          - name: slow-response
            retry: *poll
            http: {service: *alerts, successCondition: "response.json.exists(alert, alert.labels.alertname == 'SlowResponse')"}
            outputs: [{name: runbook, value: "response.json.filter(alert, alert.labels.alertname == 'SlowResponse')[0].annotations.runbook"}]
      - name: memory-pool-exhausted
        steps:
          - {name: switch, http: {method: PUT, service: {name: chunker, port: 8080, path: "/switches?pool=0.95"}}}
          - {name: pending, sleep: {duration: "5${params.scale == 'fast' ? 's' : 'm'}"}}
          - name: memory-pool-exhausted
            retry: *poll
            http: {service: *alerts, successCondition: "response.json.exists(alert, alert.labels.alertname == 'MemoryPoolExhausted')"}
            outputs: [{name: runbook, value: "response.json.filter(alert, alert.labels.alertname == 'MemoryPoolExhausted')[0].annotations.runbook"}]
      - name: partition-skew
        steps:
          - {name: switch, http: {method: PUT, service: {name: chunker, port: 8080, path: "/switches?skew=1"}}}
          - {name: pending, sleep: {duration: "30${params.scale == 'fast' ? 's' : 'm'}"}}
          - name: partition-skew
            retry: *poll
            http: {service: *alerts, successCondition: "response.json.exists(alert, alert.labels.alertname == 'PartitionSkew')"}
            outputs: [{name: runbook, value: "response.json.filter(alert, alert.labels.alertname == 'PartitionSkew')[0].annotations.runbook"}]
    cleanup: [*reset]
