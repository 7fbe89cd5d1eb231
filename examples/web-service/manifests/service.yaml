# Three tracks of the service: the stable one, the canary of a release, and the baseline with which the strategies are compared.
apiVersion: v1
kind: List
items:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: chunker}
    spec:
      replicas: 2
      selector: {matchLabels: &stable {app: chunker, track: stable}}
      template:
        metadata: {labels: *stable, annotations: &release {version: "1", switches: ""}}
        spec: &pod
          automountServiceAccountToken: false
          enableServiceLinks: false
          containers:
            - name: chunker
              image: localhost/web-service:1
              command: [python3, -m, chunker]
              envFrom: [{secretRef: {name: chunker}}]
              env:
                - {name: TRACK, valueFrom: {fieldRef: {fieldPath: "metadata.labels['track']"}}}
                - {name: VERSION, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['version']"}}}
                - {name: SWITCHES, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['switches']"}}}
                - {name: OTEL_EXPORTER_ZIPKIN_ENDPOINT, value: "http://jaeger:9411/api/v2/spans"}
                - {name: OTEL_TRACES_SAMPLER, value: parentbased_traceidratio}
                - {name: OTEL_TRACES_SAMPLER_ARG, value: "0.01"}
                - {name: OTEL_BSP_SCHEDULE_DELAY, value: "1000"}
              resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}
              readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 5}
              # The pod serves requests until the nodes have removed it from the Service.
              lifecycle: {preStop: {sleep: {seconds: 2}}}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: chunker-canary}
    spec:
      replicas: 0
      selector: {matchLabels: &canary {app: chunker, track: canary}}
      template: {metadata: {labels: *canary, annotations: *release}, spec: *pod}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: chunker-baseline}
    spec:
      replicas: 1
      selector: {matchLabels: &baseline {app: chunker, track: baseline}}
      template: {metadata: {labels: *baseline, annotations: *release}, spec: *pod}
  - {apiVersion: v1, kind: Service, metadata: {name: chunker}, spec: {selector: *stable, ports: [{port: 8080}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: chunker-canary}, spec: {selector: *canary, ports: [{port: 8080}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: chunker-baseline}, spec: {selector: *baseline, ports: [{port: 8080}]}}
  # Prometheus finds the pods through this name, including those that are not ready.
  - apiVersion: v1
    kind: Service
    metadata: {name: chunker-pods}
    spec: {selector: *stable, clusterIP: None, publishNotReadyAddresses: true}
