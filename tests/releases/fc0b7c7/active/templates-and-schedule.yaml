apiVersion: v1
items:
- apiVersion: soak.dev/v1alpha1
  kind: SoakTemplate
  metadata:
    creationTimestamp: '2026-12-30T18:27:14Z'
    generation: 1
    name: nap
    namespace: format-1
    resourceVersion: '347'
    uid: 91c97f09-8058-4736-b65a-b8682881c5b3
  spec:
    parameters:
    - default: short
      name: pause
      type: String
      values:
      - short
      - long
    run:
      criteria:
        minSuccessRate: '0.9'
      cycles: 6
      phases:
      - name: work
        steps:
        - name: settled
          outputs:
          - name: size
            value: size(object.data.mode)
          - name: before
            value: run.passed
          wait:
            resource:
              apiVersion: v1
              kind: ConfigMap
              name: canary
            until: object != null
      results:
        objectStore:
          maxWaiting: 5
          url: file:///results/naps
- apiVersion: soak.dev/v1alpha1
  kind: SoakTemplate
  metadata:
    creationTimestamp: '2026-12-30T18:27:14Z'
    generation: 1
    name: switch
    namespace: format-1
    resourceVersion: '352'
    uid: 3720e671-1da3-4d72-809f-1749c5856555
  spec:
    run:
      cleanup:
      - apply:
          deleteAfter: Never
          manifest:
            apiVersion: v1
            data:
              result: ${run.passed} cycles, then ${roles.primary}, ${targets.east.reachable}
            kind: ConfigMap
            metadata:
              name: active-result
        name: result
      cycleTimeout: 8760h
      cycles: 3
      exclusive:
        key: database
      monitors:
      - alerts:
        - name: BadMode
          when: object.data.mode != 'normal'
        interval: 1m
        name: settings
        resource:
          apiVersion: v1
          kind: ConfigMap
          labels:
            app: active
      phases:
      - name: work
        steps:
        - apply:
            manifest:
              apiVersion: v1
              kind: ConfigMap
              metadata:
                name: active-marker
            target: primary
          name: marker
        - inject:
            template:
              duration: '${cycle.number == 2 ? ''10m'' : ''1s''}'
              patch:
                patch:
                - op: replace
                  path: /data/mode
                  value: bad
                type: Json
              target:
                apiVersion: v1
                kind: ConfigMap
                labelSelector: app in (active)
          name: fault
          timeout: 8760h
      roles:
        primary: east
        rotate: AfterSuccess
        secondary: west
      targets:
      - name: east
      - name: west
- apiVersion: soak.dev/v1alpha1
  kind: SoakSchedule
  metadata:
    creationTimestamp: '2026-12-30T18:27:14Z'
    generation: 1
    name: yearly
    namespace: format-1
    resourceVersion: '500'
    uid: 2b87111e-8d96-41c8-b5c1-c1f0f5a3dce5
  spec:
    concurrencyPolicy: Forbid
    failedRunsHistoryLimit: 5
    runTemplate:
      metadata: {}
      spec:
        exclusive:
          key: naps
        rerun: scheduled
        templateRef:
          name: nap
    schedule: 0 22 1 6 *
    serviceAccountName: soak
    successfulRunsHistoryLimit: 3
    suspend: false
  status:
    activeRuns: 0
    calendar: 0 22 1 6 * Etc/UTC
    conditions:
    - lastTransitionTime: '2026-12-30T18:27:15.183Z'
      message: the next run is due at 2027-06-01T22:00:00Z
      observedGeneration: 1
      reason: Scheduled
      status: 'True'
      type: Ready
    consecutiveFailures: 0
    handledUntil: '2026-12-30T18:27:14Z'
    lastRun:
      finishedAt: '2026-12-30T18:27:20.263Z'
      name: night-3
      verdict: Succeeded
    lastSuccessfulTime: '2026-12-30T18:27:20.263Z'
    nextScheduleTime: '2027-06-01T22:00:00Z'
    observedGeneration: 1
    triedGeneration: 1
kind: List
