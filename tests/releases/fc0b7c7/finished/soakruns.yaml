apiVersion: v1
items:
- apiVersion: soak.dev/v1alpha1
  kind: SoakRun
  metadata:
    creationTimestamp: '2026-12-30T18:27:14Z'
    generation: 1
    name: finished
    namespace: format-1
    resourceVersion: '655'
    uid: 1ad7979b-ed57-4ce3-aa48-775264bdd705
  spec:
    criteria:
      minSuccessRate: '0.5'
    cycles: 3
    exclusive:
      key: finished
    failurePolicy: {}
    monitors:
    - alerts:
      - name: BadMode
        policy: record
        severity: Warning
        when: object.data.mode != 'normal'
      interval: 1s
      name: settings
      resource:
        apiVersion: v1
        kind: ConfigMap
        labels:
          app: finished
      target: here
      value: size(object.data.mode)
    phases:
    - name: work
      steps:
      - inject:
          target: here
          template:
            duration: 3s
            patch:
              patch:
                data:
                  mode: bad
            target:
              apiVersion: v1
              kind: ConfigMap
              labelSelector: app=finished
        name: fault
      - name: probe
        pod:
          command:
          - sh
          - -c
          - 'echo attempt $SOAK_ATTEMPT; echo {\"before\": ${run.passed}} > /tmp/outputs; test $SOAK_CYCLE != 2'
          image: localhost/busybox:1
          resultsFile: /tmp/outputs
          target: here
        retry:
          backoff: 1s
          limit: 1
          when: 'true'
    rerun: first
    results:
      retention:
        failed: 50
        passed: 10
      store: ConfigMap
    seed: 42
    serviceAccountName: soak
    snapshot:
    - apiVersion: v1
      kind: ConfigMap
      labels:
        app: finished
    suspendedTime: Counted
    targets:
    - name: here
  status:
    acceptedAt: '2026-12-30T18:27:16.313Z'
    alerts:
      list:
      - alert: BadMode
        cause: 'value 3: object.data.mode != ''normal'''
        firedAt: '2026-12-30T18:27:17.791Z'
        monitor: settings
        policy: record
        resolvedAt: '2026-12-30T18:27:21.352Z'
        severity: Warning
        since: '2026-12-30T18:27:17.750Z'
        state: Resolved
        subject: here/finished-settings
      - alert: BadMode
        cause: 'value 3: object.data.mode != ''normal'''
        firedAt: '2026-12-30T18:27:24.703Z'
        monitor: settings
        policy: record
        resolvedAt: '2026-12-30T18:27:27.770Z'
        severity: Warning
        since: '2026-12-30T18:27:24.698Z'
        state: Resolved
        subject: here/finished-settings
      - alert: BadMode
        cause: 'value 3: object.data.mode != ''normal'''
        firedAt: '2026-12-30T18:27:34.251Z'
        monitor: settings
        policy: record
        resolvedAt: '2026-12-30T18:27:37.221Z'
        severity: Warning
        since: '2026-12-30T18:27:34.225Z'
        state: Resolved
        subject: here/finished-settings
      monitors:
      - fired: 3
        name: settings
        series: 6AeEmtXZBgMAAMBAAQMAAEBAAQMAAEBAAQMAAEBAAQMAAEBAAQMAAMBAAQMAAMBAAQMAAMBAAQMAAEBAAQMAAEBAAQMAAEBAAQMAAMBAAQMAAMBAAQMAAMBAAQMAAMBAAQMAAMBAAQMAAMBAAQMAAMBAAQUAAEBAAQMAAEBAAQMAAEBAAQMAAMBA
        until: '2026-12-30T18:27:38.668Z'
      shown: 0 firing, 3 in all
    attempt: 1
    cleanedUp: true
    conditions:
    - lastTransitionTime: '2026-12-30T18:27:39.449Z'
      message: 2 of 3 cycles passed; a rate of at least 0.5 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'True'
      type: Succeeded
    - lastTransitionTime: '2026-12-30T18:27:39.449Z'
      message: 2 of 3 cycles passed; a rate of at least 0.5 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'True'
      type: Completed
    - lastTransitionTime: '2026-12-30T18:27:16.452Z'
      message: 2 of 3 cycles passed; a rate of at least 0.5 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'False'
      type: Reconciling
    - lastTransitionTime: '2026-12-30T18:27:16.313Z'
      message: 2 of 3 cycles passed; a rate of at least 0.5 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'False'
      type: Stalled
    - lastTransitionTime: '2026-12-30T18:27:37.221Z'
      message: 0 firing, 3 in all
      observedGeneration: 1
      reason: NoAlert
      status: 'False'
      type: Alerting
    cycles:
      completed: 3
      consecutiveFailures: 0
      failed: 1
      inconclusive: 0
      passed: 2
      transientFailures: 0
    ending:
      at: '2026-12-30T18:27:39.328Z'
      message: 2 of 3 cycles passed; a rate of at least 0.5 was wanted
      reason: Passed
    finishedAt: '2026-12-30T18:27:39.449Z'
    lock:
      heldSince: '2026-12-30T18:27:16.452Z'
      key: finished
    message: 2 of 3 cycles passed; a rate of at least 0.5 was wanted
    metrics:
    - name: cycle
      sketch: AQAA16NwPQqXKEDhehSuR-EUQM3MzMzMTBxAAgOmAQMOAA
    - name: phases.work
      sketch: AQAA16NwPQqXKEDhehSuR-EUQM3MzMzMTBxAAgOmAQMOAA
    - name: steps.fault.outputs.activeSeconds
      sketch: AQAAPvT7A4fUIkA1xI1o9rkIQPVkkTUJzwlAAgVyAwEA
    - name: steps.fault.outputs.timeToRecoverSeconds
      sketch: AQAAFK5H4XrUIkDufD81XroIQAIrhxbZzglAAgVyAwEA
    - name: steps.probe.outputs.before
      sketch: AQABAAAAAAAAAEAAAAAAAAAAAAAAAAAAAPA_AQUAAA
    observedGeneration: 1
    phase: Succeeded
    position: ''
    progress: 3/3
    reason: Passed
    recent:
    - digest: sha256:9f074ece46358eaa2b7b6df4998361bebb3025ab0ca252715ef9da61c1a4c543
      millis: 7075
      number: 1
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.452Z'
    - digest: sha256:f2e7a1b5ec7a0972dbe0a2b8cc95729e7136a64faf6e6f27bc64e77e77894f1e
      millis: 8402
      number: 2
      outcome: Failed
      reason: 'NonZeroExit: work: step probe: exit code 1'
      startedAt: '2026-12-30T18:27:24.239Z'
    - digest: sha256:f0e1a842955ee2d56e41a3710d7281a9fdf81c3359cc9a4165693ba70207f4de
      millis: 5220
      number: 3
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:33.448Z'
    records:
      failed:
      - 2
      passed:
      - 1
      - 3
      summary: sha256:415f5dea9a2c2515e3014d92a3cabbb492951f64cd2609cf97c0c3bd6c8b19ec
    rerun: first
    setUp: true
    specDigest: sha256:7de6af1eca15ee66db9e77df73a14a45
    startedAt: '2026-12-30T18:27:16.452Z'
    successRate: 0.667 (0.208-0.939)
    suspendedMillis: 0
    targets:
    - lastTransitionTime: '2026-12-30T18:27:16.313Z'
      name: here
      reachable: true
      reason: Reachable
      version: v1.34.3
    validated: true
- apiVersion: soak.dev/v1alpha1
  kind: SoakRun
  metadata:
    creationTimestamp: '2026-12-30T18:27:14Z'
    generation: 1
    labels:
      series: nights
    name: night-1
    namespace: format-1
    resourceVersion: '442'
    uid: 6a428054-c7c1-41cb-a993-427e300ecc34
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
      name: nap
  status:
    acceptedAt: '2026-12-30T18:27:16.120Z'
    attempt: 1
    cleanedUp: true
    conditions:
    - lastTransitionTime: '2026-12-30T18:27:17.805Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'True'
      type: Succeeded
    - lastTransitionTime: '2026-12-30T18:27:17.805Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'True'
      type: Completed
    - lastTransitionTime: '2026-12-30T18:27:16.120Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'False'
      type: Reconciling
    - lastTransitionTime: '2026-12-30T18:27:16.120Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'False'
      type: Stalled
    - lastTransitionTime: '2026-12-30T18:27:16.120Z'
      message: the object store has every record so far
      observedGeneration: 1
      reason: Stored
      status: 'True'
      type: RecordsStored
    cycles:
      completed: 6
      consecutiveFailures: 0
      failed: 0
      inconclusive: 0
      passed: 6
      transientFailures: 0
    ending:
      at: '2026-12-30T18:27:17.197Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      reason: Passed
    finishedAt: '2026-12-30T18:27:17.805Z'
    message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
    metrics:
    - name: cycle
      sketch: AQAAWmQ730-Nxz_8qfHSTWJgP0Jg5dAi27k_BgPrBANnAwUDCwMBA0cA
    - name: phases.work
      sketch: AQAAWmQ730-Nxz_8qfHSTWJgP0Jg5dAi27k_BgPrBANnAwUDCwMBA0cA
    - name: steps.settled.outputs.before
      sketch: AQABAAAAAAAALkAAAAAAAAAAAAAAAAAAABRABQMAAyIDEwMOAwoA
    - name: steps.settled.outputs.size
      sketch: AQAAAAAAAAAAQkAAAAAAAAAYQAAAAAAAABhAAQ20AQA
    observedGeneration: 1
    phase: Succeeded
    position: ''
    progress: 6/6
    reason: Passed
    recent:
    - digest: sha256:d3a0a7a7ddcde7a8eb01d46c7c85d2b755a39f4d938102372684a31275a26d6e
      millis: 101
      number: 1
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.120Z'
    - digest: sha256:32ee19c078db57db8618278c3cf897649121eb9c450e4f1eeee99857b5362e98
      millis: 16
      number: 2
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.343Z'
    - digest: sha256:8e8287399313353fcfa665370473161fcd813531b599a42ec67da5d729037e86
      millis: 2
      number: 3
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.513Z'
    - digest: sha256:413f0aaa9045928e0c2fdd1b89bb469e1a7f8ef996e08612b67dc4ca6b566c86
      millis: 23
      number: 4
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.646Z'
    - digest: sha256:a7923d25aad88271ea9744389db602b02af7b0a1b00f32d545387944589de0d7
      millis: 24
      number: 5
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.875Z'
    - digest: sha256:e23d3f2e55b8d6477e34de77b110d9be0580f60144c4239d2f9abb61b5d1b7ef
      millis: 18
      number: 6
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:17.051Z'
    records:
      summary: sha256:6b46d6aa98e36387f862f99b72aae404a680e6b166f0253bf6a421fa39cd3972
    setUp: true
    specDigest: sha256:aa386888cd8a076307b46896e3a6f1df
    startedAt: '2026-12-30T18:27:16.120Z'
    successRate: 1.000 (0.610-1.000)
    suspendedMillis: 0
    validated: true
- apiVersion: soak.dev/v1alpha1
  kind: SoakRun
  metadata:
    creationTimestamp: '2026-12-30T18:27:14Z'
    generation: 1
    labels:
      series: nights
    name: night-2
    namespace: format-1
    resourceVersion: '452'
    uid: bcc120d3-2f89-46a4-9b64-0b318c40f9f1
  spec:
    criteria: {}
    failurePolicy: {}
    rerun: again
    results:
      retention:
        failed: 50
        passed: 50
      store: ConfigMap
    serviceAccountName: soak
    suspendedTime: Counted
    templateRef:
      name: nap
  status:
    acceptedAt: '2026-12-30T18:27:16.150Z'
    attempt: 1
    cleanedUp: true
    conditions:
    - lastTransitionTime: '2026-12-30T18:27:18.010Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'True'
      type: Succeeded
    - lastTransitionTime: '2026-12-30T18:27:18.010Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'True'
      type: Completed
    - lastTransitionTime: '2026-12-30T18:27:16.150Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'False'
      type: Reconciling
    - lastTransitionTime: '2026-12-30T18:27:16.150Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'False'
      type: Stalled
    - lastTransitionTime: '2026-12-30T18:27:16.150Z'
      message: the object store has every record so far
      observedGeneration: 1
      reason: Stored
      status: 'True'
      type: RecordsStored
    cycles:
      completed: 6
      consecutiveFailures: 0
      failed: 0
      inconclusive: 0
      passed: 6
      transientFailures: 0
    ending:
      at: '2026-12-30T18:27:17.391Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      reason: Passed
    finishedAt: '2026-12-30T18:27:18.010Z'
    message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
    metrics:
    - name: cycle
      sketch: AQAAdGiR7Xw_xT_8qfHSTWJQP_p-arx0k7g_BQOxBQN7AxEFBwNNAA
    - name: phases.work
      sketch: AQAAdGiR7Xw_xT_8qfHSTWJQP_p-arx0k7g_BQOxBQN7AxEFBwNNAA
    - name: steps.settled.outputs.before
      sketch: AQABAAAAAAAALkAAAAAAAAAAAAAAAAAAABRABQMAAyIDEwMOAwoA
    - name: steps.settled.outputs.size
      sketch: AQAAAAAAAAAAQkAAAAAAAAAYQAAAAAAAABhAAQ20AQA
    observedGeneration: 1
    phase: Succeeded
    position: ''
    progress: 6/6
    reason: Passed
    recent:
    - digest: sha256:b81d8dc77e8d3c75ddd7ad6e16154a74127b68c5908a8a2bf3fec6ebe2f97ea0
      millis: 96
      number: 1
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.150Z'
    - digest: sha256:aad17cc73fd09a38d5b8898405c09125ab901cd823fb632088c41cef4db5387c
      millis: 20
      number: 2
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.367Z'
    - digest: sha256:6e4b1431cbc2324e151c442adf92cf00a26dcaa77055cb23521f5b1d2da75d27
      millis: 1
      number: 3
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.587Z'
    - digest: sha256:e0b79b09aad37b7525e97ea80cbcfd1b2067b0c1bd06ebbcdc18d5f33b38133c
      millis: 20
      number: 4
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.775Z'
    - digest: sha256:f488eafbf7237228d74d7a5611fcb5d5db27c1a4abc3ef990c888693b2c6e591
      millis: 17
      number: 5
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:16.981Z'
    - digest: sha256:abf7852178f96722f68fc87df512286987308158012248db5681a5ac140c0d6b
      millis: 12
      number: 6
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:17.221Z'
    records:
      summary: sha256:7779230c3d904dfa3a391d29b6b69c0e1318dd4f3e35664a634470b3b4c1a73d
    rerun: again
    setUp: true
    specDigest: sha256:aa386888cd8a076307b46896e3a6f1df
    startedAt: '2026-12-30T18:27:16.150Z'
    successRate: 1.000 (0.610-1.000)
    suspendedMillis: 0
    validated: true
- apiVersion: soak.dev/v1alpha1
  kind: SoakRun
  metadata:
    creationTimestamp: '2026-12-30T18:27:18Z'
    generation: 1
    labels:
      soak.dev/schedule: yearly
    name: night-3
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakSchedule
      name: yearly
      uid: 2b87111e-8d96-41c8-b5c1-c1f0f5a3dce5
    resourceVersion: '502'
    uid: 3728fbd0-0186-4117-9c39-c2a9c9928000
  spec:
    criteria: {}
    exclusive:
      key: naps
    failurePolicy: {}
    rerun: scheduled
    results:
      retention:
        failed: 50
        passed: 50
      store: ConfigMap
    serviceAccountName: soak
    suspendedTime: Counted
    templateRef:
      name: nap
  status:
    acceptedAt: '2026-12-30T18:27:19.463Z'
    attempt: 1
    cleanedUp: true
    conditions:
    - lastTransitionTime: '2026-12-30T18:27:20.263Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'True'
      type: Succeeded
    - lastTransitionTime: '2026-12-30T18:27:20.263Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'True'
      type: Completed
    - lastTransitionTime: '2026-12-30T18:27:19.612Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'False'
      type: Reconciling
    - lastTransitionTime: '2026-12-30T18:27:19.463Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      observedGeneration: 1
      reason: Passed
      status: 'False'
      type: Stalled
    - lastTransitionTime: '2026-12-30T18:27:19.463Z'
      message: the object store has every record so far
      observedGeneration: 1
      reason: Stored
      status: 'True'
      type: RecordsStored
    cycles:
      completed: 6
      consecutiveFailures: 0
      failed: 0
      inconclusive: 0
      passed: 6
      transientFailures: 0
    ending:
      at: '2026-12-30T18:27:20.169Z'
      message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
      reason: Passed
    finishedAt: '2026-12-30T18:27:20.263Z'
    lock:
      heldSince: '2026-12-30T18:27:19.612Z'
      key: naps
    message: 6 of 6 cycles passed; a rate of at least 0.9 was wanted
    metrics:
    - name: cycle
      sketch: AQAAqvHSTWIQqD_8qfHSTWJQPzm0yHa-n4o_BgOxBQNQAw8DDAMNAwMA
    - name: phases.work
      sketch: AQAAqvHSTWIQqD_8qfHSTWJQPzm0yHa-n4o_BgOxBQNQAw8DDAMNAwMA
    - name: steps.settled.outputs.before
      sketch: AQABAAAAAAAALkAAAAAAAAAAAAAAAAAAABRABQMAAyIDEwMOAwoA
    - name: steps.settled.outputs.size
      sketch: AQAAAAAAAAAAQkAAAAAAAAAYQAAAAAAAABhAAQ20AQA
    observedGeneration: 1
    phase: Succeeded
    position: ''
    progress: 6/6
    reason: Passed
    recent:
    - digest: sha256:d24502fe789d3e3d0b744a7e939a7d928e9c75bec5978583b0edb407a73d0c5d
      millis: 1
      number: 1
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:19.612Z'
    - digest: sha256:0fa2bcab42fde165ac943787479eff574227c65b1ce9dab19ff5a631db3d9367
      millis: 5
      number: 2
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:19.754Z'
    - digest: sha256:8db40db98c24512881c4233051efd20c62981c4babb76361b183d70a2802046e
      millis: 13
      number: 3
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:19.900Z'
    - digest: sha256:690a3ba9f86fccd8673d68e6d9941a045c9dfc0d673d5ac1a5bd9399fd4e8db8
      millis: 7
      number: 4
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:19.980Z'
    - digest: sha256:69d364e9cbb7037056b47795d16ff95f3fe6c4d04cb5914be7f5799bb8fceb9c
      millis: 9
      number: 5
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:20.051Z'
    - digest: sha256:551773fc574e8ae7bcfb59cf3fc8b593bd7cf771b1dd16fb121a94abc485fd01
      millis: 12
      number: 6
      outcome: Succeeded
      startedAt: '2026-12-30T18:27:20.123Z'
    records:
      summary: sha256:3348b3bacf35506d664e24e1364dc6e800926593bb8f9623677c4441bf16ef37
    rerun: scheduled
    setUp: true
    specDigest: sha256:951542d85167c4df53f35c7eefa581b6
    startedAt: '2026-12-30T18:27:19.612Z'
    successRate: 1.000 (0.610-1.000)
    suspendedMillis: 0
    validated: true
kind: List
