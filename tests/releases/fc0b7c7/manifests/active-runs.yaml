# Captured in cycle 2, during the step `fault`, after the roles have swapped once. It needs no node.
apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: switch}
spec:
  run:
    cycles: 3
    cycleTimeout: 8760h
    exclusive: {key: database}
    targets: [{name: east}, {name: west}]
    roles: {primary: east, secondary: west, rotate: AfterSuccess}
    monitors:
      - name: settings
        interval: 1m
        resource: {apiVersion: v1, kind: ConfigMap, labels: {app: active}}
        alerts: [{name: BadMode, when: object.data.mode != 'normal'}]
    phases:
      - name: work
        steps:
          - name: marker
            apply: {target: primary, manifest: {apiVersion: v1, kind: ConfigMap, metadata: {name: active-marker}}}
          - name: fault
            timeout: 8760h
            inject:
              template:
                target: {apiVersion: v1, kind: ConfigMap, labelSelector: "app in (active)"}
                patch: {type: Json, patch: [{op: replace, path: /data/mode, value: bad}]}
                duration: "${cycle.number == 2 ? '10m' : '1s'}"
    cleanup:
      - name: result
        apply:
          deleteAfter: Never
          manifest:
            apiVersion: v1
            kind: ConfigMap
            metadata: {name: active-result}
            data: {result: "${run.passed} cycles, then ${roles.primary}, ${targets.east.reachable}"}
---
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: active}
spec: {serviceAccountName: soak, templateRef: {name: switch}}
---
# Captured between its cycles.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: resting}
spec:
  serviceAccountName: soak
  cycles: 2
  cooldown: 10m
  suspendedTime: Excluded
  phases: [{name: work, steps: [{name: nap, sleep: {duration: 1s}}]}]
---
# The Secret of its cluster does not exist, so the run must create nothing.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: remote}
spec:
  serviceAccountName: soak
  cycles: 1
  targets: [{name: staging, kubeconfigSecretRef: {name: staging}}]
  phases:
    - name: work
      steps:
        - name: mark
          apply: {target: staging, deleteAfter: Never, manifest: {apiVersion: v1, kind: ConfigMap, metadata: {name: meant-for-staging}}}
