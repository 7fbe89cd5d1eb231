apiVersion: v1
items:
- apiVersion: soak.dev/v1alpha1
  kind: FailureInjection
  metadata:
    creationTimestamp: '2026-12-30T18:27:17Z'
    finalizers:
    - soak.dev/cleanup
    generation: 1
    name: active
    namespace: format-1
    resourceVersion: '466'
    uid: 19c53df8-2f86-4c55-9125-c06dc60308d7
  spec:
    duration: 10m
    onNoTarget: Fail
    oneOf:
    - name: bad
      patch:
        patch:
          data:
            mode: bad
        type: Merge
    - name: worse
      patch:
        patch:
          data:
            mode: worse
        type: Merge
    recovery:
      resource:
        apiVersion: v1
        kind: ConfigMap
        name: injection-settings
      until: object.data.mode == 'normal'
    seed: any text
    serviceAccountName: soak
    target:
      apiVersion: v1
      kind: ConfigMap
      labelSelector: app=injection
  status:
    acceptedAt: '2026-12-30T18:27:17.912Z'
    candidates: 1
    conditions:
    - lastTransitionTime: '2026-12-30T18:27:17.912Z'
      message: until 2026-12-30T18:37:18.852944432+00:00
      observedGeneration: 1
      reason: Injected
      status: 'True'
      type: Ready
    - lastTransitionTime: '2026-12-30T18:27:18.853Z'
      message: until 2026-12-30T18:37:18.852944432+00:00
      observedGeneration: 1
      reason: Injected
      status: 'True'
      type: Injected
    - lastTransitionTime: '2026-12-30T18:27:18.395Z'
      message: until 2026-12-30T18:37:18.852944432+00:00
      observedGeneration: 1
      reason: Injected
      status: 'False'
      type: Recovered
    deadline: '2026-12-30T18:37:18.852944432Z'
    fault: patch (bad)
    injectedAt: '2026-12-30T18:27:18.852944432Z'
    journal:
    - injectedAt: '2026-12-30T18:27:18.852944432Z'
      state: Injected
      target:
        apiVersion: v1
        kind: ConfigMap
        name: injection-settings
        namespace: format-1
        uid: e367c568-0f46-4b97-a522-38213ea6c979
      undo:
        fields:
        - after: bad
          before: normal
          path: /data/mode
        type: Fields
    journaledAt: '2026-12-30T18:27:18.395Z'
    message: until 2026-12-30T18:37:18.852944432+00:00
    observedGeneration: 1
    phase: Injected
    preview:
    - apiVersion: v1
      kind: ConfigMap
      name: injection-settings
      namespace: format-1
      uid: e367c568-0f46-4b97-a522-38213ea6c979
    reason: Injected
    target: ConfigMap format-1/injection-settings
- apiVersion: soak.dev/v1alpha1
  kind: FailureInjection
  metadata:
    annotations:
      soak.dev/created-by-run: 8d035792-0d24-4236-9d0e-edd14600d314
      soak.dev/step: fault
    creationTimestamp: '2026-12-30T18:27:20Z'
    finalizers:
    - soak.dev/cleanup
    generation: 1
    labels:
      soak.dev/cycle: '2'
      soak.dev/phase: work
      soak.dev/run: active
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 8d035792-0d24-4236-9d0e-edd14600d314
      soak.dev/step: fault
      soak.dev/step-attempt: '1'
    name: active-fault-c2-5fb939fbb6
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: false
      kind: SoakRun
      name: active
      uid: 8d035792-0d24-4236-9d0e-edd14600d314
    resourceVersion: '529'
    uid: a9300644-73bb-4810-9cae-d77238857cd8
  spec:
    duration: 10m
    onNoTarget: Fail
    patch:
      patch:
      - op: replace
        path: /data/mode
        value: bad
      type: Json
    seed: 56569965448224/2/work/fault/1
    serviceAccountName: soak
    target:
      apiVersion: v1
      kind: ConfigMap
      labelSelector: app in (active)
  status:
    acceptedAt: '2026-12-30T18:27:20.873Z'
    candidates: 1
    conditions:
    - lastTransitionTime: '2026-12-30T18:27:20.873Z'
      message: until 2026-12-30T18:37:21.333980+00:00
      observedGeneration: 1
      reason: Injected
      status: 'True'
      type: Ready
    - lastTransitionTime: '2026-12-30T18:27:21.334Z'
      message: until 2026-12-30T18:37:21.333980+00:00
      observedGeneration: 1
      reason: Injected
      status: 'True'
      type: Injected
    - lastTransitionTime: '2026-12-30T18:27:21.054Z'
      message: until 2026-12-30T18:37:21.333980+00:00
      observedGeneration: 1
      reason: Injected
      status: 'False'
      type: Recovered
    deadline: '2026-12-30T18:37:21.333980Z'
    fault: patch
    injectedAt: '2026-12-30T18:27:21.333980Z'
    journal:
    - injectedAt: '2026-12-30T18:27:21.333980Z'
      state: Injected
      target:
        apiVersion: v1
        kind: ConfigMap
        name: active-settings
        namespace: format-1
        uid: 67c85753-1535-429c-9d40-7369e0506100
      undo:
        fields:
        - after: bad
          before: normal
          path: /data/mode
        type: Fields
    journaledAt: '2026-12-30T18:27:21.054Z'
    message: until 2026-12-30T18:37:21.333980+00:00
    observedGeneration: 1
    phase: Injected
    preview:
    - apiVersion: v1
      kind: ConfigMap
      name: active-settings
      namespace: format-1
      uid: 67c85753-1535-429c-9d40-7369e0506100
    reason: Injected
    target: ConfigMap format-1/active-settings
- apiVersion: soak.dev/v1alpha1
  kind: FailureInjection
  metadata:
    creationTimestamp: '2026-12-30T18:27:17Z'
    finalizers:
    - soak.dev/cleanup
    generation: 1
    name: created
    namespace: format-1
    resourceVersion: '465'
    uid: 88ff1043-05ee-4d93-967f-fd0ad431a7d9
  spec:
    duration: 10m
    onNoTarget: Fail
    resource:
      injectedWhen: object != null
      manifest:
        apiVersion: v1
        kind: ConfigMap
        metadata:
          name: fault-object
    serviceAccountName: soak
  status:
    acceptedAt: '2026-12-30T18:27:18.191Z'
    conditions:
    - lastTransitionTime: '2026-12-30T18:27:18.191Z'
      message: until 2026-12-30T18:37:18.775867040+00:00
      observedGeneration: 1
      reason: Injected
      status: 'True'
      type: Ready
    - lastTransitionTime: '2026-12-30T18:27:18.776Z'
      message: until 2026-12-30T18:37:18.775867040+00:00
      observedGeneration: 1
      reason: Injected
      status: 'True'
      type: Injected
    - lastTransitionTime: '2026-12-30T18:27:18.507Z'
      message: until 2026-12-30T18:37:18.775867040+00:00
      observedGeneration: 1
      reason: Injected
      status: 'False'
      type: Recovered
    deadline: '2026-12-30T18:37:18.775867040Z'
    fault: resource
    injectedAt: '2026-12-30T18:27:18.775867040Z'
    journal:
    - injectedAt: '2026-12-30T18:27:18.775867040Z'
      state: Injected
      target:
        apiVersion: v1
        kind: ConfigMap
        name: fault-object
        namespace: format-1
      undo:
        manifest:
          apiVersion: v1
          kind: ConfigMap
          metadata:
            labels:
              app.kubernetes.io/managed-by: soak-operator
              soak.dev/injection-uid: 88ff1043-05ee-4d93-967f-fd0ad431a7d9
            name: fault-object
            namespace: format-1
            ownerReferences:
            - apiVersion: soak.dev/v1alpha1
              kind: FailureInjection
              name: created
              uid: 88ff1043-05ee-4d93-967f-fd0ad431a7d9
        object:
          apiVersion: v1
          kind: ConfigMap
          name: fault-object
          namespace: format-1
        type: Made
    journaledAt: '2026-12-30T18:27:18.507Z'
    message: until 2026-12-30T18:37:18.775867040+00:00
    observedGeneration: 1
    phase: Injected
    preview:
    - apiVersion: v1
      kind: ConfigMap
      name: fault-object
      namespace: format-1
    reason: Injected
    target: ConfigMap format-1/fault-object
- apiVersion: soak.dev/v1alpha1
  kind: FailureInjection
  metadata:
    creationTimestamp: '2026-12-30T18:27:44Z'
    generation: 1
    name: pending
    namespace: format-1
    resourceVersion: '662'
    uid: 60660798-6c29-4a39-9172-0f837ee847d6
  spec:
    dryRun: true
    duration: 5s
    onNoTarget: Fail
    patch:
      patch:
        data:
          mode: bad
      type: Merge
    serviceAccountName: soak
    startingDeadline: 8760h
    target:
      apiVersion: v1
      kind: ConfigMap
      labelSelector: tier=web,app!=production
      percent: 100
kind: List
