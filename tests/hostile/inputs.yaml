# Objects with many fields. fuzz.rs changes copies of them.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: steps, namespace: a, uid: 8a3f1b52-0c5e-4be4-9f2b-6a0d2f6f8a11, generation: 1, finalizers: [soak.dev/cleanup]}
spec:
  serviceAccountName: soak
  cycles: 3
  seed: 7
  parameters: [{name: size, value: "3"}, {name: half, value: "${int(params.size) / 2}"}]
  setup: [{name: create, apply: {manifest: {apiVersion: v1, kind: ConfigMap, metadata: {name: "m-${params.size}"}, data: {a: b}}, deleteAfter: Run}}]
  phases:
    - name: work
      when: cycle.number % 2 == 1
      timeout: 10m
      steps:
        - {name: load, background: true, pod: {image: "x", command: [sh, -c, "exit 0"], artifacts: {paths: ["a/*"]}}}
        - {name: call, http: {url: "http://web.a.svc/${params.size}", method: POST, body: "{}", successCondition: response.status == 200}, retry: {limit: 2, backoff: 1s}}
        - {name: login, http: {url: "https://web.a.svc", auth: {basic: {secretName: a}}, tls: {serverName: web}, headers: [{name: a, valueFrom: {secretKeyRef: {name: a, key: b}}}]}}
        - {name: change, patch: {objectRef: {apiVersion: v1, kind: ConfigMap, name: m-3}, patch: {data: {a: "${steps.call.outputs.x}"}}}}
        - {name: list, patch: {objectRef: {apiVersion: v1, kind: ConfigMap, name: m-3}, type: JSON, patch: [{op: add, path: /data/c, value: d}]}}
        - {name: more, scale: {objectRef: {apiVersion: apps/v1, kind: Deployment, name: web}, replicas: 3}}
        - {name: ready, wait: {objectRef: {apiVersion: apps/v1, kind: Deployment, name: web}, successCondition: ready(object), failureCondition: object.spec.replicas < 1}}
        - name: both
          parallel: [{name: a, sleep: {duration: 1s}}, {name: b, delete: {objectRef: {apiVersion: v1, kind: ConfigMap, name: m-3}, ignoreNotFound: true}}]
        - {name: kill, inject: {template: {target: {selector: {matchLabels: {app: web}}}, podKill: {}}}}
        - {name: find, list: {apiVersion: v1, kind: Pod, selector: {matchLabels: {app: web}}, limit: 3}}
        - {name: found, forEach: {step: find}, http: {service: {name: "${item}", port: 80, path: /a}}}
        - {name: each, forEach: {items: [a, "${params.size}"]}, assert: {conditions: [{expression: item != '', message: "${item}"}]}}
  cleanup: [{name: nap, sleep: {duration: 1s}}]
  holdOnFailure: 1m
  criteria:
    baseline: {path: release/u/a1, ignore: [Spec]}
    checks:
      - {name: errors, metric: monitors.web, statistic: FailureRate, max: "1%"}
      - {name: latency, metric: monitors.web, statistic: P99, max: 2s, minSamples: 5, accept: {reason: a, until: "2027-01-31", max: 3s}}
      - {name: leak, metric: monitors.usage.memory, statistic: GrowthPerHour, max: 10Mi}
      - {name: slower, metric: "phases.*", statistic: Change, max: "10%"}
      - {name: rate, metric: steps.call.outputs.x, per: cycle, statistic: Ratio, min: 1}
    coverage: [{name: retried, expression: steps.call.attempt > 1, minCycles: 2}]
  results: {objectStore: {url: "s3://soak/a", secretName: store, maxBytesPerRun: 1000}}
  notifications: {secretName: chat, body: {text: "${notification.text}"}}
  monitors:
    - {name: web, http: {service: {name: web, port: http}}}
    - {name: usage, podUsage: {selector: {matchLabels: {app: web}}}, alerts: [{name: Large, when: usage.memory > 1e9}]}
---
apiVersion: soak.dev/v1alpha1
kind: FailureInjection
metadata: {name: choice, namespace: a, uid: 8a3f1b52-0c5e-4be4-9f2b-6a0d2f6f8a12, generation: 1}
spec:
  serviceAccountName: soak
  duration: 30s
  startAt: "2026-01-01T00:00:00Z"
  alternatives:
    - {name: scale, target: {apiVersion: apps/v1, kind: Deployment, filter: object.spec.replicas > 1, count: 1}, scale: {replicas: 0}}
    - {name: patch, target: {apiVersion: apps/v1, kind: Deployment, name: web}, patch: {patch: {spec: {paused: true}}}}
    - {name: kill, target: {selector: {matchLabels: {app: web}}, percent: 50}, podKill: {force: true}}
    - {name: cut, target: {selector: {matchLabels: {app: web}}}, network: {peerSelector: {matchLabels: {app: db}}, addresses: ["192.0.2.0/24"]}}
    - {name: load, target: {selector: {matchLabels: {app: web}}}, stress: {cpuWorkers: 1, memory: 10Mi}}
    - {name: slow, toxiproxy: {url: "http://toxiproxy:8474", proxies: [db], type: latency, attributes: {latency: 100}}}
    - {name: object, resource: {manifest: {apiVersion: v1, kind: ConfigMap, metadata: {name: x}}, successCondition: object.data.a == 'b'}}
  effect: {probe: {url: "http://web.a.svc", successCondition: response.status == 0}, timeout: 5s}
  recovery: {objectRef: {apiVersion: apps/v1, kind: Deployment, name: web}, successCondition: ready(object), timeout: 5m}
---
apiVersion: soak.dev/v1alpha1
kind: FailureInjection
metadata: {name: journal, namespace: a, uid: 8a3f1b52-0c5e-4be4-9f2b-6a0d2f6f8a13, generation: 1}
spec:
  serviceAccountName: soak
  duration: 30s
  target: {apiVersion: apps/v1, kind: Deployment, name: web}
  scale: {replicas: 0}
status:
  observedGeneration: 1
  phase: Injected
  queuedAt: "2026-01-01T00:00:00Z"
  journaledAt: "2026-01-01T00:00:01Z"
  injectedAt: "2026-01-01T00:00:02Z"
  deadline: "2026-01-01T00:00:32Z"
  journal:
    - target: {apiVersion: apps/v1, kind: Deployment, namespace: a, name: web, uid: 8a3f1b52-0c5e-4be4-9f2b-6a0d2f6f8a14}
      revert: {type: Fields, fields: [{path: /spec/replicas, before: 3, after: 0}]}
      state: Injected
      injectedAt: "2026-01-01T00:00:02Z"
---
kind: SoakTemplate
spec:
  parameters:
    - {name: count, type: Integer, default: "3", minimum: "1", maximum: "9", rule: value % 2 == 1}
    - {name: pause, type: Duration, default: 1s, enum: [1s, 2s]}
  runSpec:
    cycles: ${params.count}
    parameters: [{name: zones, value: "a,b${params.count}"}]
    phases: [{name: "p${params.count}", steps: [{name: s, forEach: {parameter: zones}, sleep: {duration: "${params.pause}"}}]}]
---
kind: Step
spec:
  name: s
  pod:
    image: x
    command: [a]
    files: {a: b}
    outputsFile: /a
    template: {metadata: {labels: {a: b}}, spec: {securityContext: {runAsUser: 1}, volumes: [{name: a}], initContainers: [{name: i}], containers: [{env: [{name: A, value: 1}], volumeMounts: [{mountPath: /a}]}]}}
---
kind: Step
spec:
  name: s
  pod:
    artifacts: {paths: ["a/*"]}
    template: {metadata: {labels: {a: b}}, spec: {securityContext: {runAsUser: 1}, volumes: [{name: a}], initContainers: [{name: i}], containers: [{env: [{name: A, value: 1}], volumeMounts: [{mountPath: /a}]}]}}
---
kind: Step
spec:
  name: s
  job:
    metadata: {labels: {a: b}}
    spec: {template: {metadata: {labels: {a: b}}, spec: {securityContext: {runAsUser: 1}, volumes: [{name: a}], initContainers: [{name: i}], containers: [{env: [{name: A, value: 1}], volumeMounts: [{mountPath: /a}]}]}}}
---
kind: Step
spec:
  name: s
  apply: {manifest: {apiVersion: v1, kind: Pod, metadata: {name: a, labels: {a: "${1}"}, ownerReferences: []}, spec: {template: {metadata: {annotations: {a: 1}}}}}}
---
kind: Step
spec:
  name: s
  resource: {manifest: {apiVersion: v1, kind: Pod, metadata: {name: a, labels: {a: "${1}"}, ownerReferences: []}, spec: {template: {metadata: {annotations: {a: 1}}}}}, successCondition: ready(object)}
---
kind: Step
spec:
  name: s
  patch: {objectRef: {apiVersion: v1, kind: Pod, name: a}, patch: {metadata: {labels: {a: 1}}}}
---
kind: Step
spec:
  name: s
  scale: {objectRef: {apiVersion: v1, kind: Pod, name: a}, replicas: 1}
---
kind: Step
spec:
  name: s
  delete: {objectRef: {apiVersion: v1, kind: Pod, name: a}}
---
kind: Step
spec:
  name: s
  list: {apiVersion: v1, kind: Pod}
---
kind: Step
spec:
  name: s
  inject: {template: {target: {name: a}, podKill: {}}}
---
kind: Step
spec:
  name: s
  http: {service: {name: a, port: 80, path: /a}, headers: [{name: a, value: b}]}
  outputs: [{name: a, value: response.json.status.phase}]
---
{apiVersion: v1, kind: Status, status: Failure, code: 200, reason: NotFound, message: a, details: {kind: services}}
---
apiVersion: v1
kind: Pod
metadata:
  namespace: "n"
  uid: p
  resourceVersion: "1"
  creationTimestamp: "2026-01-01T00:00:00Z"
  labels: {soak.dev/run-uid: u, soak.dev/run-attempt: "1", soak.dev/cycle: "1", soak.dev/phase: p, soak.dev/step: s, soak.dev/step-attempt: "1"}
  ownerReferences: [{apiVersion: soak.dev/v1alpha1, kind: SoakRun, name: r, uid: u, controller: true}]
spec: {nodeName: a, replicas: 1, activeDeadlineSeconds: 9, containers: [{name: step, command: [a], resources: {limits: {memory: 1Gi}}}]}
status:
  phase: Running
  startTime: "2026-01-01T00:00:00Z"
  active: 1
  failed: 1
  conditions: [{type: Ready, status: "True", message: a}]
  initContainerStatuses: [{name: i, restartCount: 1, state: {running: {}}}]
  containerStatuses:
    - {name: step, restartCount: 1, state: {terminated: {exitCode: 0, message: '{"a": 1}', finishedAt: "2026-01-01T00:00:01Z"}}}
timestamp: "2026-01-01T00:00:01Z"
containers: [{usage: {cpu: 1m, memory: 1Mi}}]
