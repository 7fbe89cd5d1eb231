# Cycle 2 fails, after a second attempt. The pods need a node.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: finished}
spec:
  serviceAccountName: soak
  cycles: 3
  seed: 42
  rerun: first
  exclusive: {key: finished}
  targets: [{name: here}]
  criteria: {minSuccessRate: "0.5"}
  results: {retention: {passed: 10}}
  snapshot: [{apiVersion: v1, kind: ConfigMap, labels: {app: finished}}]
  monitors:
    - name: settings
      interval: 1s
      target: here
      resource: {apiVersion: v1, kind: ConfigMap, labels: {app: finished}}
      value: size(object.data.mode)
      alerts: [{name: BadMode, when: object.data.mode != 'normal', policy: record}]
  phases:
    - name: work
      steps:
        - name: fault
          inject:
            target: here
            template:
              target: {apiVersion: v1, kind: ConfigMap, labelSelector: app=finished}
              patch: {patch: {data: {mode: bad}}}
              duration: 3s
        - name: probe
          retry: {limit: 1, backoff: 1s, when: "true"}
          pod:
            target: here
            image: localhost/busybox:1
            resultsFile: /tmp/outputs
            command: [sh, -c, 'echo attempt $SOAK_ATTEMPT; echo {\"before\": ${run.passed}} > /tmp/outputs; test $SOAK_CYCLE != 2']
---
# Only the template names the object store.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: nap}
spec:
  parameters: [{name: pause, default: short, values: [short, long]}]
  run:
    cycles: 6
    criteria: {minSuccessRate: "0.9"}
    results: {objectStore: {url: "file:///results/naps", maxWaiting: 5}}
    phases:
      - name: work
        steps:
          - name: settled
            wait: {resource: {apiVersion: v1, kind: ConfigMap, name: canary}, until: object != null}
            outputs: [{name: size, value: size(object.data.mode)}, {name: before, value: run.passed}]
---
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: night-1, labels: {series: nights}}
spec: {serviceAccountName: soak, templateRef: {name: nap}}
---
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: night-2, labels: {series: nights}}
spec: {serviceAccountName: soak, templateRef: {name: nap}, rerun: again}
---
apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: yearly}
spec:
  serviceAccountName: soak
  schedule: "0 22 1 6 *"
  runTemplate: {spec: {templateRef: {name: nap}, exclusive: {key: naps}, rerun: scheduled}}
