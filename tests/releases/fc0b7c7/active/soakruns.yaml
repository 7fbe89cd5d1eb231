apiVersion: v1
items:
- apiVersion: soak.dev/v1alpha1
  kind: SoakRun
  metadata:
    creationTimestamp: '2026-12-30T18:27:15Z'
    finalizers:
    - soak.dev/cleanup
    generation: 1
    name: active
    namespace: format-1
    resourceVersion: '534'
    uid: 8d035792-0d24-4236-9d0e-edd14600d314
  spec:
    criteria: {}
    failurePolicy: {}
    results:
      retention:
        failed: 50
        passed: 50
      store: ConfigMap
    serviceAccountName: soak
    suspendedTime: Counted
    templateRef:
      name: switch
  status:
    acceptedAt: '2026-12-30T18:27:16.062Z'
    alerts:
      list:
      - alert: BadMode
        cause: 'value 1: object.data.mode != ''normal'''
        firedAt: '2026-12-30T18:27:18.596Z'
        monitor: settings
        policy: record
        resolvedAt: '2026-12-30T18:27:19.641Z'
        severity: Warning
        since: '2026-12-30T18:27:18.591Z'
        state: Resolved
        subject: active-settings
      - alert: BadMode
        cause: 'value 1: object.data.mode != ''normal'''
        firedAt: '2026-12-30T18:27:21.657Z'
        monitor: settings
        policy: record
        severity: Warning
        since: '2026-12-30T18:27:21.645Z'
        state: Firing
        subject: active-settings
      monitors:
      - fired: 2
        name: settings
        until: '2026-12-30T18:27:19.641Z'
      shown: 1 firing, 2 in all
    attempt: 1
    cleanedUp: false
    conditions:
    - lastTransitionTime: '2026-12-30T18:27:16.062Z'
      message: 'step fault is at work: Injected; Injected: until 2026-12-30T18:37:21.333980+00:00'
      observedGeneration: 1
      reason: Running
      status: Unknown
      type: Succeeded
    - lastTransitionTime: '2026-12-30T18:27:16.062Z'
      message: 'step fault is at work: Injected; Injected: until 2026-12-30T18:37:21.333980+00:00'
      observedGeneration: 1
      reason: Running
      status: 'False'
      type: Completed
    - lastTransitionTime: '2026-12-30T18:27:16.238Z'
      message: 'step fault is at work: Injected; Injected: until 2026-12-30T18:37:21.333980+00:00'
      observedGeneration: 1
      reason: Running
      status: 'False'
      type: Reconciling
    - lastTransitionTime: '2026-12-30T18:27:16.062Z'
      message: 'step fault is at work: Injected; Injected: until 2026-12-30T18:37:21.333980+00:00'
      observedGeneration: 1
      reason: Running
      status: 'False'
      type: Stalled
    - lastTransitionTime: '2026-12-30T18:27:21.657Z'
      message: '1 firing, 2 in all; alert settings/BadMode (active-settings) fired: value 1: object.data.mode != ''normal'''
      observedGeneration: 1
      reason: AlertFiring
      status: 'True'
      type: Alerting
    current:
      cycle: 2
      deadline: '2027-12-30T18:27:20.628Z'
      phases:
      - attempt: 1
        firstStartedAt: '2026-12-30T18:27:20.628Z'
        name: work
        startedAt: '2026-12-30T18:27:20.628Z'
        steps:
        - attempt: 1
          failures: 0
          finishedAt: '2026-12-30T18:27:20.687Z'
          lost: 0
          name: marker
          startedAt: '2026-12-30T18:27:20.628Z'
          state: Succeeded
          target: west
        - attempt: 1
          failures: 0
          lost: 0
          message: 'Injected; Injected: until 2026-12-30T18:37:21.333980+00:00'
          name: fault
          runningAt: '2026-12-30T18:27:20.801Z'
          startedAt: '2026-12-30T18:27:20.687Z'
          state: Active
      section: Cycle
      startedAt: '2026-12-30T18:27:20.628Z'
    cycles:
      completed: 1
      consecutiveFailures: 0
      failed: 0
      inconclusive: 0
      passed: 1
      transientFailures: 0
    held:
    - apiVersion: v1
      kind: ConfigMap
      name: active-marker
      namespace: format-1
      target: east
      until: Run
    - apiVersion: v1
      kind: ConfigMap
      name: active-marker
      namespace: format-1
      target: west
      until: Run
    - apiVersion: soak.dev/v1alpha1
      kind: FailureInjection
      name: active-fault-c2-5fb939fbb6
      namespace: format-1
      until: Cycle
    lock:
      heldSince: '2026-12-30T18:27:16.238Z'
      key: database
    message: 'step fault is at work: Injected; Injected: until 2026-12-30T18:37:21.333980+00:00'
    metrics:
    - name: cycle
      sketch: AQAA001iEFg5C0DTTWIQWDkLQNNNYhBYOQtAAQN8AA
    - name: phases.work
      sketch: AQAA001iEFg5C0DTTWIQWDkLQNNNYhBYOQtAAQN8AA
    - name: steps.fault.outputs.activeSeconds
      sketch: AQAAOsmT-msH9z86yZP6awf3PzrJk_prB_c_AQMmAA
    - name: steps.fault.outputs.timeToRecoverSeconds
      sketch: AQAAoBov3SQG9z-gGi_dJAb3P6AaL90kBvc_AQMmAA
    observedGeneration: 1
    phase: Running
    position: 2 work/fault
    progress: 1/3
    reason: Running
    recent:
    - digest: sha256:7227a88f92d0e311b5b3bb72d27a41631e1a2632ca7487f8460f6a3de31c7ccb
      millis: 3403
      number: 1
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.238Z'
    records:
      passed:
      - 1
    roleSwaps: 1
    roles:
      primary: west
      secondary: east
    setUp: true
    specDigest: sha256:6587f49201b236a12ea13a0838fab69a
    startedAt: '2026-12-30T18:27:16.238Z'
    successRate: 1.000 (0.207-1.000)
    suspendedMillis: 0
    targets:
    - lastTransitionTime: '2026-12-30T18:27:16.062Z'
      name: east
      reachable: true
      reason: Reachable
      version: v1.34.3
    - lastTransitionTime: '2026-12-30T18:27:16.062Z'
      name: west
      reachable: true
      reason: Reachable
      version: v1.34.3
    validated: true
- apiVersion: soak.dev/v1alpha1
  kind: SoakRun
  metadata:
    creationTimestamp: '2026-12-30T18:27:15Z'
    finalizers:
    - soak.dev/cleanup
    generation: 1
    name: remote
    namespace: format-1
    resourceVersion: '367'
    uid: bc6e72be-adfe-41e2-a669-8db792323c75
  spec:
    criteria: {}
    cycles: 1
    failurePolicy: {}
    phases:
    - name: work
      steps:
      - apply:
          deleteAfter: Never
          manifest:
            apiVersion: v1
            kind: ConfigMap
            metadata:
              name: meant-for-staging
          target: staging
        name: mark
    results:
      retention:
        failed: 50
        passed: 50
      store: ConfigMap
    serviceAccountName: soak
    suspendedTime: Counted
    targets:
    - kubeconfigSecretRef:
        key: kubeconfig
        name: staging
      name: staging
  status:
    acceptedAt: '2026-12-30T18:27:15.676Z'
    attempt: 1
    cleanedUp: false
    conditions:
    - lastTransitionTime: '2026-12-30T18:27:15.676Z'
      message: 'target staging: service account format-1/soak may not list secrets in namespace format-1: grant it by a Role'
      observedGeneration: 1
      reason: TargetUnreachable
      status: Unknown
      type: Succeeded
    - lastTransitionTime: '2026-12-30T18:27:15.676Z'
      message: 'target staging: service account format-1/soak may not list secrets in namespace format-1: grant it by a Role'
      observedGeneration: 1
      reason: TargetUnreachable
      status: 'False'
      type: Completed
    - lastTransitionTime: '2026-12-30T18:27:15.676Z'
      message: 'target staging: service account format-1/soak may not list secrets in namespace format-1: grant it by a Role'
      observedGeneration: 1
      reason: TargetUnreachable
      status: 'True'
      type: Reconciling
    - lastTransitionTime: '2026-12-30T18:27:15.686Z'
      message: 'target staging: service account format-1/soak may not list secrets in namespace format-1: grant it by a Role'
      observedGeneration: 1
      reason: TargetUnreachable
      status: 'True'
      type: Stalled
    cycles:
      completed: 0
      consecutiveFailures: 0
      failed: 0
      inconclusive: 0
      passed: 0
      transientFailures: 0
    message: 'target staging: service account format-1/soak may not list secrets in namespace format-1: grant it by a Role'
    observedGeneration: 1
    phase: Validating
    position: ''
    progress: 0/1
    reason: TargetUnreachable
    records: {}
    setUp: false
    specDigest: sha256:ae526c160ef3268bf8400eaa3980f582
    suspendedMillis: 0
    targets:
    - lastTransitionTime: '2026-12-30T18:27:15.676Z'
      message: 'service account format-1/soak may not list secrets in namespace format-1: grant it by a Role'
      name: staging
      reachable: false
      reason: PermissionDenied
    validated: false
- apiVersion: soak.dev/v1alpha1
  kind: SoakRun
  metadata:
    creationTimestamp: '2026-12-30T18:27:15Z'
    finalizers:
    - soak.dev/cleanup
    generation: 1
    name: resting
    namespace: format-1
    resourceVersion: '424'
    uid: 80b6488b-4ff6-4928-8f70-3255052b3071
  spec:
    cooldown: 10m
    criteria: {}
    cycles: 2
    failurePolicy: {}
    phases:
    - name: work
      steps:
      - name: nap
        sleep:
          duration: 1s
    results:
      retention:
        failed: 50
        passed: 50
      store: ConfigMap
    serviceAccountName: soak
    suspendedTime: Excluded
  status:
    acceptedAt: '2026-12-30T18:27:16.152Z'
    attempt: 1
    cleanedUp: false
    conditions:
    - lastTransitionTime: '2026-12-30T18:27:16.152Z'
      message: ''
      observedGeneration: 1
      reason: Running
      status: Unknown
      type: Succeeded
    - lastTransitionTime: '2026-12-30T18:27:16.152Z'
      message: ''
      observedGeneration: 1
      reason: Running
      status: 'False'
      type: Completed
    - lastTransitionTime: '2026-12-30T18:27:16.152Z'
      message: ''
      observedGeneration: 1
      reason: Running
      status: 'False'
      type: Reconciling
    - lastTransitionTime: '2026-12-30T18:27:16.152Z'
      message: ''
      observedGeneration: 1
      reason: Running
      status: 'False'
      type: Stalled
    cycles:
      completed: 1
      consecutiveFailures: 0
      failed: 0
      inconclusive: 0
      passed: 1
      transientFailures: 0
    message: ''
    metrics:
    - name: cycle
      sketch: AQAA5dAi2_l-8D_l0CLb-X7wP-XQItv5fvA_AQMEAA
    - name: phases.work
      sketch: AQAA5dAi2_l-8D_l0CLb-X7wP-XQItv5fvA_AQMEAA
    nextCycleAt: '2026-12-30T18:37:17.183Z'
    observedGeneration: 1
    phase: CoolingDown
    position: ''
    progress: 1/2
    reason: Running
    recent:
    - digest: sha256:60b90e8392af6e7618aeac41c928f7f71dba217c9665dc64d6f91ac22ead818c
      millis: 1031
      number: 1
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.152Z'
    records:
      passed:
      - 1
    setUp: true
    specDigest: sha256:0b529b915ce6402d0374fed4fc4e4d40
    startedAt: '2026-12-30T18:27:16.152Z'
    successRate: 1.000 (0.207-1.000)
    suspendedMillis: 0
    validated: true
kind: List
