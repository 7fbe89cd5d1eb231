# Specs of runs by name. Each scenario chooses $NODE.
parts:
  - &load
    name: shop
    rate: 50
    http: {requests: [{name: home, url: "http://shop/counted"}]}
    template: {spec: {nodeSelector: {kubernetes.io/hostname: soak-node}}}
  - &far
    <<: *load
    name: far
    template: {spec: {nodeSelector: {kubernetes.io/hostname: $NODE}}}
  - &spread
    name: shop
    rate: 60
    workers: 3
    http: {requests: [{name: home, url: "http://shop/counted"}]}
  - &errors {name: errors, metric: loads.shop, statistic: FailureRate, max: 0%}
  - &base
    cycles: 1
    loads: [*load]
    criteria: {checks: [*errors]}
  - &shop {selector: {matchLabels: {app: shop}}}
  - &ready
    objectRef: {apiVersion: apps/v1, kind: Deployment, name: shop}
    successCondition: ready(object)
  - &settle {name: settle, sleep: {duration: 10s}}

pull:
  <<: *base
  phases:
    - name: work
      steps:
        - {name: stress, inject: {template: {target: *shop, stress: {memory: 8Mi}, duration: 5s}}}

k6:
  <<: *base
  loads:
    - name: shop
      workers: 3
      k6:
        image: localhost:5000/team/k6:latest
        script: |
          import http from "k6/http";
          export const options = {
            scenarios: {shop: {executor: "constant-arrival-rate", rate: 30, duration: "10m", preAllocatedVUs: 6}},
          };
          export default () => { http.get("http://shop/counted"); };
  phases: [{name: work, steps: [{name: wait, sleep: {duration: 20s}}]}]

partition:
  cycles: 1
  loads: [*load, *far]
  criteria: {checks: [*errors, {<<: *errors, name: far-errors, metric: loads.far}]}
  phases:
    - name: work
      steps:
        - name: block
          inject: {template: {target: *shop, network: {peerSelector: {matchLabels: {soak.dev/load: far}}}, duration: 15s}}
        - *settle

delay:
  cycles: 1
  loads: [*load, *far]
  criteria:
    checks:
      - &latency {name: latency, metric: loads.shop.latency, statistic: P90, max: 400ms}
      - {<<: *latency, name: far-latency, metric: loads.far.latency}
  phases:
    - name: work
      steps:
        - name: slow
          inject:
            template: {target: *shop, network: {peerSelector: {matchLabels: {soak.dev/load: far}}, delay: 500ms}, duration: 20s}

drain:
  <<: *base
  loads: [{<<: *spread, minShare: 70%}]
  phases:
    - name: work
      steps:
        - {name: drain, inject: {template: {target: {name: $NODE}, node: {drain: true}, duration: 20s, recovery: *ready}}}
        - *settle

zone:
  <<: *base
  loads: [*spread]
  phases:
    - name: work
      steps:
        - {name: zone, inject: {template: {target: {<<: *shop, groupBy: Zone}, podKill: {}, recovery: *ready}}}
        - *settle

# The replacement of the worker prefers the lost node too.
strict:
  <<: *base
  loads:
    - <<: *load
      http: {requests: [{name: home, url: "http://shop/strict"}]}
      template: &attached
        spec:
          affinity:
            nodeAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$NODE]}]}}
  phases: &two-minutes [{name: work, steps: [{name: wait, sleep: {duration: 2m}}]}]

tolerant:
  <<: *base
  loads: [{<<: *load, minShare: 25%, http: {requests: [{name: home, url: "http://shop/tolerant"}]}, template: *attached}]
  phases: *two-minutes

# The fault doesn't affect nginx, which resolves no names.
dns:
  <<: *base
  phases:
    - name: work
      steps:
        - {name: dns, inject: {template: {target: *shop, dns: {}, duration: 45s}}}
        - *settle

# The target of the fault gets no load.
bystander:
  <<: *base
  setup:
    - name: create
      apply:
        manifest:
          apiVersion: v1
          kind: Pod
          metadata: {name: bystander}
          spec:
            nodeName: $NODE
            terminationGracePeriodSeconds: 1
            containers: [{name: main, image: "localhost/busybox:1", command: [sleep, "3600"]}]
    - {name: ready, wait: {<<: *ready, objectRef: {apiVersion: v1, kind: Pod, name: bystander}}}
  phases:
    - name: work
      steps:
        - {name: dns, inject: {template: {target: {name: bystander}, dns: {}, duration: 45s}}}
        - *settle
