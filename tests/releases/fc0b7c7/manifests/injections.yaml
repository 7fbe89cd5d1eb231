apiVersion: soak.dev/v1alpha1
kind: FailureInjection
metadata: {name: active}
spec:
  serviceAccountName: soak
  seed: any text
  duration: 10m
  target: {apiVersion: v1, kind: ConfigMap, labelSelector: app=injection}
  oneOf:
    - {name: bad, patch: {patch: {data: {mode: bad}}}}
    - {name: worse, patch: {patch: {data: {mode: worse}}}}
  recovery: {resource: {apiVersion: v1, kind: ConfigMap, name: injection-settings}, until: object.data.mode == 'normal'}
---
apiVersion: soak.dev/v1alpha1
kind: FailureInjection
metadata: {name: created}
spec:
  serviceAccountName: soak
  duration: 10m
  resource: {manifest: {apiVersion: v1, kind: ConfigMap, metadata: {name: fault-object}}, injectedWhen: object != null}
---
# Created while no operator was running. It may affect only the ConfigMap canary.
apiVersion: soak.dev/v1alpha1
kind: FailureInjection
metadata: {name: pending}
spec:
  serviceAccountName: soak
  dryRun: true
  startingDeadline: 8760h
  duration: 5s
  target: {apiVersion: v1, kind: ConfigMap, labelSelector: "tier=web,app!=production", percent: 100}
  patch: {patch: {data: {mode: bad}}}
