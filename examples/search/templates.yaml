# Runs that deploy the web service with planted causes. They need its database and its Secret. See docs/how-to/search.md.
apiVersion: v1
kind: List
items:
  # From version 1.42.5 on, half of the previews fail. Before it, one in fifty does.
  - apiVersion: soak.dev/v1alpha1
    kind: SoakTemplate
    metadata: {name: search-previews, namespace: web-service}
    spec:
      parameters:
        - {name: version, default: 1.42.0}
      runSpec:
        cycles: 5
        parameters:
          - {name: switches, value: "${params.version >= '1.42.5' ? 'errors=0.5' : 'errors=0.02'}"}
          - {name: database, value: postgres}
        setup: &deploy
          - name: deploy
            apply:
              manifest:
                apiVersion: v1
                kind: Pod
                metadata: {name: "${run.name}"}
                spec: &pod
                  automountServiceAccountToken: false
                  enableServiceLinks: false
                  terminationGracePeriodSeconds: 1
                  containers:
                    - name: chunker
                      image: localhost/web-service:1
                      command: [python3, -m, chunker]
                      envFrom: [{secretRef: {name: chunker}}]
                      env:
                        - {name: DATABASE_URL, value: "postgresql://chunker:$(DATABASE_PASSWORD)@${params.database}:5432/postgres"}
                        - {name: TRACK, value: search}
                        - {name: VERSION, value: "${params.version}"}
                        - {name: SWITCHES, value: "${params.switches}"}
                        - {name: OTEL_TRACES_SAMPLER, value: always_off}
                      readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 30}
          - name: ready
            timeout: 3m
            wait: {objectRef: {apiVersion: v1, kind: Pod, name: "${run.name}"}, successCondition: ready(object)}
            outputs: [{name: url, value: "'http://' + object.status.podIP + ':8080/api/preview'"}]
        phases:
          - name: use
            steps:
              - name: preview
                http:
                  method: POST
                  url: "${steps.ready.outputs.url}"
                  auth: &token {bearerToken: {secretKeyRef: {name: chunker, key: TOKEN}}}
                  body: &job '{"text": "A river flows.", "strategy": "hybrid"}'

  # A pod executes five previews at a time. Each takes 200 ms, and 240 ms in version 1.43.0.
  - apiVersion: soak.dev/v1alpha1
    kind: SoakTemplate
    metadata: {name: search-load, namespace: web-service}
    spec:
      parameters:
        - {name: version, default: 1.42.0}
        - {name: rate, type: Integer, default: "10", maximum: "200"}
        - {name: duration, type: Duration, default: 10s}
        - {name: place, default: a, description: "Unused, because each run has its own pod"}
      runSpec:
        cycles: 1
        parameters:
          - {name: switches, value: "slots=5&delay=${params.version == '1.43.0' ? '0.24' : '0.2'}"}
          - {name: database, value: postgres}
        setup: *deploy
        phases:
          - name: use
            steps:
              - name: previews
                load:
                  rate: "${params.rate}"
                  duration: "${params.duration}"
                  http:
                    auth: *token
                    timeout: 30s
                    requests: [{name: preview, method: POST, url: "${steps.ready.outputs.url}", body: *job}]
        criteria:
          checks:
            - {name: latency, metric: loads.previews.latency, statistic: P50, max: 500ms}

  # The page needs one of two pods, and no database.
  - apiVersion: soak.dev/v1alpha1
    kind: SoakTemplate
    metadata: {name: search-faults, namespace: web-service}
    spec:
      runSpec:
        cycles: 5
        parameters:
          - {name: version, value: 1.42.0}
          - {name: switches, value: ""}
          - {name: database, value: database}
        setup:
          - name: deploy
            apply:
              manifest:
                kind: List
                items:
                  - {apiVersion: v1, kind: Pod, metadata: {name: "${run.name}-a", labels: &serving {serves: "${run.name}"}}, spec: *pod}
                  - {apiVersion: v1, kind: Pod, metadata: {name: "${run.name}-b", labels: *serving}, spec: *pod}
                  - {apiVersion: v1, kind: Service, metadata: {name: "${run.name}"}, spec: {selector: *serving, ports: [{port: 8080}]}}
          - name: ready
            timeout: 3m
            wait:
              objectRef: {apiVersion: v1, kind: Endpoints, name: "${run.name}"}
              successCondition: object != null && object.?subsets.orValue([]).exists(it, it.?addresses.orValue([]).size() == 2)
          - name: proxy
            wait: {objectRef: {apiVersion: v1, kind: Service, name: database}, successCondition: has(object.spec.clusterIP)}
            outputs: [{name: url, value: "'http://' + object.spec.clusterIP + ':8474'"}]
        phases:
          - name: use
            steps:
              - {name: pause, sleep: {duration: 3s}}
              - {name: page, http: {service: {name: "${run.name}", port: 8080, path: /}}}
        injections:
          - name: slow-database
            phase: use
            template:
              toxiproxy: {url: "${steps.proxy.outputs.url}", proxies: [postgres], type: latency, attributes: {latency: 200}}
              duration: 2m
          - name: isolate-a
            phase: use
            template:
              target: {apiVersion: v1, kind: Pod, name: "${run.name}-a"}
              patch: &isolate {type: Merge, patch: {metadata: {labels: {serves: nothing}}}}
              duration: 2m
          - name: hide-database
            phase: use
            template:
              target: {apiVersion: v1, kind: Service, name: database}
              patch: {type: Merge, patch: {spec: {ports: [{name: postgres, port: 5432, targetPort: 9}, {name: toxiproxy, port: 8474}]}}}
              duration: 2m
          - name: isolate-b
            phase: use
            probability: "0.8"
            template:
              target: {apiVersion: v1, kind: Pod, name: "${run.name}-b"}
              patch: *isolate
              duration: 2m
