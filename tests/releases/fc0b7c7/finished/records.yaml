apiVersion: v1
items:
- apiVersion: v1
  data:
    record.json: '{"schema":"soak.dev/cycle-record/v1","run":{"name":"finished","namespace":"format-1","uid":"1ad7979b-ed57-4ce3-aa48-775264bdd705","attempt":1},"section":"Cycle","cycle":1,"startedAt":"2026-12-30T18:27:16.452Z","finishedAt":"2026-12-30T18:27:23.527Z","seconds":7.075,"outcome":"Succeeded","environment":{"kubernetesVersion":"v1.34.3","operatorVersion":"0.1.0","parameters":{},"specDigest":"sha256:7de6af1eca15ee66db9e77df73a14a45","specGeneration":1,"targets":{"here":"v1.34.3"},"seed":42},"phases":[{"name":"work","attempts":1,"startedAt":"2026-12-30T18:27:16.452Z","finishedAt":"2026-12-30T18:27:23.527Z","seconds":7.075,"outcome":"Succeeded","steps":[{"name":"fault","kind":"inject","state":"Succeeded","attempts":1,"outcome":"Succeeded","startedAt":"2026-12-30T18:27:16.452Z","runningAt":"2026-12-30T18:27:16.846Z","finishedAt":"2026-12-30T18:27:21.018Z","seconds":4.172,"pendingSeconds":0.394,"target":"here","outputs":{"activeSeconds":3.226091784,"fault":"patch","injectedAt":"2026-12-30T18:27:17.705908216+00:00","targets":"ConfigMap format-1/finished-settings","timeToRecoverSeconds":3.226}},{"name":"probe","kind":"pod","state":"Succeeded","attempts":1,"outcome":"Succeeded","startedAt":"2026-12-30T18:27:21.018Z","runningAt":"2026-12-30T18:27:22Z","finishedAt":"2026-12-30T18:27:22Z","seconds":0.0,"pendingSeconds":0.982,"target":"here","outputs":{"before":0},"pod":"finished-probe-c1-d7fbe4d3f8","node":"soak-node","exitCode":0,"log":{"text":"attempt 1\n","truncated":false,"bytes":10}}]}],"alerts":[{"monitor":"settings","alert":"BadMode","subject":"here/finished-settings","severity":"Warning","policy":"record","since":"2026-12-30T18:27:17.750Z","firedAt":"2026-12-30T18:27:17.791Z","resolvedAt":"2026-12-30T18:27:21.352Z","cause":"value 3: object.data.mode != ''normal''"}],"monitors":[{"name":"settings","kind":"resource","samples":7,"fired":1,"widthMillis":1000,"buckets":[[1798655236000,1,6.0,6.0,6.0],[1798655237000,1,3.0,3.0,3.0],[1798655238000,1,3.0,3.0,3.0],[1798655239000,1,3.0,3.0,3.0],[1798655240000,1,3.0,3.0,3.0],[1798655241000,1,6.0,6.0,6.0],[1798655242000,1,6.0,6.0,6.0]]}]}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:9f074ece46358eaa2b7b6df4998361bebb3025ab0ca252715ef9da61c1a4c543
    creationTimestamp: '2026-12-30T18:27:24Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/cycle: '1'
      soak.dev/outcome: Succeeded
      soak.dev/record: cycle
      soak.dev/run: finished
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 1ad7979b-ed57-4ce3-aa48-775264bdd705
    name: finished-1a641615-a1-c000001
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: finished
      uid: 1ad7979b-ed57-4ce3-aa48-775264bdd705
    resourceVersion: '547'
    uid: a1769c18-cbec-4439-821a-ab25cfa45f93
- apiVersion: v1
  data:
    record.json: '{"schema":"soak.dev/cycle-record/v1","run":{"name":"finished","namespace":"format-1","uid":"1ad7979b-ed57-4ce3-aa48-775264bdd705","attempt":1},"section":"Cycle","cycle":2,"startedAt":"2026-12-30T18:27:24.239Z","finishedAt":"2026-12-30T18:27:32.641Z","seconds":8.402,"outcome":"Failed","failure":{"reason":"NonZeroExit","message":"work: step probe: exit code 1","transient":false,"exitCode":1,"class":"Assertion"},"environment":{"kubernetesVersion":"v1.34.3","operatorVersion":"0.1.0","parameters":{},"specDigest":"sha256:7de6af1eca15ee66db9e77df73a14a45","specGeneration":1,"targets":{"here":"v1.34.3"},"seed":42},"phases":[{"name":"work","attempts":1,"startedAt":"2026-12-30T18:27:24.239Z","finishedAt":"2026-12-30T18:27:32.641Z","seconds":8.402,"outcome":"Failed","failure":{"reason":"NonZeroExit","message":"step probe: exit code 1","transient":false,"exitCode":1,"class":"Assertion"},"steps":[{"name":"fault","kind":"inject","state":"Succeeded","attempts":1,"outcome":"Succeeded","startedAt":"2026-12-30T18:27:24.239Z","runningAt":"2026-12-30T18:27:24.352Z","finishedAt":"2026-12-30T18:27:27.770Z","seconds":3.418,"pendingSeconds":0.113,"target":"here","outputs":{"activeSeconds":3.090802018,"fault":"patch","injectedAt":"2026-12-30T18:27:24.600197982+00:00","targets":"ConfigMap format-1/finished-settings","timeToRecoverSeconds":3.091}},{"name":"probe","kind":"pod","state":"Failed","attempts":2,"outcome":"Failed","startedAt":"2026-12-30T18:27:30.589Z","runningAt":"2026-12-30T18:27:31Z","finishedAt":"2026-12-30T18:27:31Z","seconds":0.0,"pendingSeconds":0.411,"reason":"NonZeroExit","message":"exit code 1","transient":false,"class":"Assertion","target":"here","outputs":{"before":1},"pod":"finished-probe-c2-0907473ed9","node":"soak-node","exitCode":1,"log":{"text":"attempt 2\n","truncated":false,"bytes":10},"rerun":"kubectl soak step finished work/probe --namespace format-1 --attempt 1 --cycle 2 | kubectl create -f -","past":[{"attempt":1,"reason":"NonZeroExit","message":"exit code 1","transient":false,"startedAt":"2026-12-30T18:27:27.770Z","finishedAt":"2026-12-30T18:27:28Z","pod":"finished-probe-c2-fbc1b4be50","exitCode":1}]}]}],"snapshot":{"moment":"Failure","at":"2026-12-30T18:27:33.414Z","objects":[{"kind":"v1 ConfigMap","namespace":"format-1","name":"finished-settings","uid":"b3527f89-6ec8-49c4-85e8-5ac5e531206d","resourceVersion":"569"}]},"alerts":[{"monitor":"settings","alert":"BadMode","subject":"here/finished-settings","severity":"Warning","policy":"record","since":"2026-12-30T18:27:24.698Z","firedAt":"2026-12-30T18:27:24.703Z","resolvedAt":"2026-12-30T18:27:27.770Z","cause":"value 3: object.data.mode != ''normal''"}],"monitors":[{"name":"settings","kind":"resource","samples":8,"fired":2,"widthMillis":1000,"buckets":[[1798655244000,1,3.0,3.0,3.0],[1798655245000,1,3.0,3.0,3.0],[1798655246000,1,3.0,3.0,3.0],[1798655247000,1,6.0,6.0,6.0],[1798655248000,1,6.0,6.0,6.0],[1798655249000,1,6.0,6.0,6.0],[1798655250000,1,6.0,6.0,6.0],[1798655251000,1,6.0,6.0,6.0]]}]}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:f2e7a1b5ec7a0972dbe0a2b8cc95729e7136a64faf6e6f27bc64e77e77894f1e
    creationTimestamp: '2026-12-30T18:27:33Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/cycle: '2'
      soak.dev/outcome: Failed
      soak.dev/record: cycle
      soak.dev/run: finished
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 1ad7979b-ed57-4ce3-aa48-775264bdd705
    name: finished-1a641615-a1-c000002
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: finished
      uid: 1ad7979b-ed57-4ce3-aa48-775264bdd705
    resourceVersion: '601'
    uid: b1f3af99-0c64-4bfe-9ed0-2a80746744af
- apiVersion: v1
  data:
    record.json: '{"schema":"soak.dev/cycle-record/v1","run":{"name":"finished","namespace":"format-1","uid":"1ad7979b-ed57-4ce3-aa48-775264bdd705","attempt":1},"section":"Cycle","cycle":3,"startedAt":"2026-12-30T18:27:33.448Z","finishedAt":"2026-12-30T18:27:38.668Z","seconds":5.22,"outcome":"Succeeded","environment":{"kubernetesVersion":"v1.34.3","operatorVersion":"0.1.0","parameters":{},"specDigest":"sha256:7de6af1eca15ee66db9e77df73a14a45","specGeneration":1,"targets":{"here":"v1.34.3"},"seed":42},"phases":[{"name":"work","attempts":1,"startedAt":"2026-12-30T18:27:33.448Z","finishedAt":"2026-12-30T18:27:38.668Z","seconds":5.22,"outcome":"Succeeded","steps":[{"name":"fault","kind":"inject","state":"Succeeded","attempts":1,"outcome":"Succeeded","startedAt":"2026-12-30T18:27:33.448Z","runningAt":"2026-12-30T18:27:33.555Z","finishedAt":"2026-12-30T18:27:37.221Z","seconds":3.666,"pendingSeconds":0.107,"target":"here","outputs":{"activeSeconds":3.098198785,"fault":"patch","injectedAt":"2026-12-30T18:27:34.014801215+00:00","targets":"ConfigMap format-1/finished-settings","timeToRecoverSeconds":3.098}},{"name":"probe","kind":"pod","state":"Succeeded","attempts":1,"outcome":"Succeeded","startedAt":"2026-12-30T18:27:37.221Z","runningAt":"2026-12-30T18:27:38Z","finishedAt":"2026-12-30T18:27:38Z","seconds":0.0,"pendingSeconds":0.779,"target":"here","outputs":{"before":1},"pod":"finished-probe-c3-dee96f2b12","node":"soak-node","exitCode":0,"log":{"text":"attempt 1\n","truncated":false,"bytes":10}}]}],"alerts":[{"monitor":"settings","alert":"BadMode","subject":"here/finished-settings","severity":"Warning","policy":"record","since":"2026-12-30T18:27:34.225Z","firedAt":"2026-12-30T18:27:34.251Z","resolvedAt":"2026-12-30T18:27:37.221Z","cause":"value 3: object.data.mode != ''normal''"}],"monitors":[{"name":"settings","kind":"resource","samples":6,"fired":3,"widthMillis":1000,"buckets":[[1798655253000,1,6.0,6.0,6.0],[1798655254000,2,3.0,3.0,3.0],[1798655255000,1,3.0,3.0,3.0],[1798655256000,1,3.0,3.0,3.0],[1798655257000,1,6.0,6.0,6.0]]}]}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:f0e1a842955ee2d56e41a3710d7281a9fdf81c3359cc9a4165693ba70207f4de
    creationTimestamp: '2026-12-30T18:27:39Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/cycle: '3'
      soak.dev/outcome: Succeeded
      soak.dev/record: cycle
      soak.dev/run: finished
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 1ad7979b-ed57-4ce3-aa48-775264bdd705
    name: finished-1a641615-a1-c000003
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: finished
      uid: 1ad7979b-ed57-4ce3-aa48-775264bdd705
    resourceVersion: '647'
    uid: 4c19cfe8-79bc-4f0a-b140-1848799b9858
- apiVersion: v1
  data:
    start.json: '{"manifest":{"requestedBy":"kubectl-client-side-apply","specDigest":"sha256:7de6af1eca15ee66db9e77df73a14a45","spec":{"criteria":{"minSuccessRate":"0.5"},"cycles":3,"exclusive":{"key":"finished"},"failurePolicy":{},"monitors":[{"alerts":[{"name":"BadMode","policy":"record","severity":"Warning","when":"object.data.mode != ''normal''"}],"interval":"1s","name":"settings","resource":{"apiVersion":"v1","kind":"ConfigMap","labels":{"app":"finished"}},"target":"here","value":"size(object.data.mode)"}],"phases":[{"name":"work","steps":[{"inject":{"target":"here","template":{"duration":"3s","patch":{"patch":{"data":{"mode":"bad"}}},"target":{"apiVersion":"v1","kind":"ConfigMap","labelSelector":"app=finished"}}},"name":"fault"},{"name":"probe","pod":{"command":["sh","-c","echo attempt $SOAK_ATTEMPT; echo {\\\"before\\\": ${run.passed}} > /tmp/outputs; test $SOAK_CYCLE != 2"],"image":"localhost/busybox:1","resultsFile":"/tmp/outputs","target":"here"},"retry":{"backoff":"1s","limit":1,"when":"true"}}]}],"rerun":"first","results":{"retention":{"failed":50,"passed":10},"store":"ConfigMap"},"seed":42,"serviceAccountName":"soak","snapshot":[{"apiVersion":"v1","kind":"ConfigMap","labels":{"app":"finished"}}],"suspendedTime":"Counted","targets":[{"name":"here"}]},"operatorVersion":"0.1.0","kubernetesVersion":"v1.34.3","crds":[{"name":"soakruns.soak.dev","served":["v1alpha1"],"generation":1}],"writtenAt":"2026-12-30T18:27:16.092Z"},"snapshot":{"moment":"Start","at":"2026-12-30T18:27:16.092Z","objects":[{"kind":"v1 ConfigMap","namespace":"format-1","name":"finished-settings","uid":"b3527f89-6ec8-49c4-85e8-5ac5e531206d","resourceVersion":"339"}]}}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:b0fa0bafb531a8ef17bf1812c3cc1ddebe9eb80df7b6759da737cb3de60fc9dd
    creationTimestamp: '2026-12-30T18:27:16Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/record: start
      soak.dev/run: finished
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 1ad7979b-ed57-4ce3-aa48-775264bdd705
    name: finished-1a641615-a1-start
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: finished
      uid: 1ad7979b-ed57-4ce3-aa48-775264bdd705
    resourceVersion: '378'
    uid: 59b32934-3681-44ed-9fa9-61711a327318
- apiVersion: v1
  data:
    record.json: '{"schema":"soak.dev/summary-record/v1","run":{"name":"finished","namespace":"format-1","uid":"1ad7979b-ed57-4ce3-aa48-775264bdd705","attempt":1},"verdict":{"phase":"Succeeded","reason":"Passed","message":"2 of 3 cycles passed; a rate of at least 0.5 was wanted"},"startedAt":"2026-12-30T18:27:16.452Z","finishedAt":"2026-12-30T18:27:39.369Z","seconds":22.917,"cycles":{"completed":3,"passed":2,"failed":1,"inconclusive":0,"consecutiveFailures":0,"transientFailures":0},"successRate":{"rate":0.6666666666666666,"lower":0.20765960080204782,"upper":0.9385080552796038,"confidence":0.95},"metrics":[{"name":"cycle","count":2,"mean":6.1475,"min":5.22,"max":7.075,"p50":5.22,"p90":7.075,"p95":7.075,"p99":7.075,"relativeError":0.009999999999999957},{"name":"phases.work","count":2,"mean":6.1475,"min":5.22,"max":7.075,"p50":5.22,"p90":7.075,"p95":7.075,"p99":7.075,"relativeError":0.009999999999999957},{"name":"steps.fault.outputs.activeSeconds","count":3,"mean":3.1383641956666666,"min":3.090802018,"max":3.226091784,"p50":3.0956183198536698,"p90":3.226091784,"p95":3.226091784,"p99":3.226091784,"relativeError":0.009999999999999957},{"name":"steps.fault.outputs.timeToRecoverSeconds","count":3,"mean":3.138333333333333,"min":3.091,"max":3.226,"p50":3.0956183198536698,"p90":3.226,"p95":3.226,"p99":3.226,"relativeError":0.009999999999999957},{"name":"steps.probe.outputs.before","count":3,"mean":0.6666666666666666,"min":0.0,"max":1.0,"p50":0.99,"p90":1.0,"p95":1.0,"p99":1.0,"relativeError":0.009999999999999957}],"recent":[{"number":1,"outcome":"Succeeded","startedAt":"2026-12-30T18:27:16.452Z","millis":7075,"digest":"sha256:9f074ece46358eaa2b7b6df4998361bebb3025ab0ca252715ef9da61c1a4c543"},{"number":2,"outcome":"Failed","reason":"NonZeroExit: work: step probe: exit code 1","startedAt":"2026-12-30T18:27:24.239Z","millis":8402,"digest":"sha256:f2e7a1b5ec7a0972dbe0a2b8cc95729e7136a64faf6e6f27bc64e77e77894f1e"},{"number":3,"outcome":"Succeeded","startedAt":"2026-12-30T18:27:33.448Z","millis":5220,"digest":"sha256:f0e1a842955ee2d56e41a3710d7281a9fdf81c3359cc9a4165693ba70207f4de"}],"manifest":{"requestedBy":"kubectl-client-side-apply","specDigest":"sha256:7de6af1eca15ee66db9e77df73a14a45","spec":{"criteria":{"minSuccessRate":"0.5"},"cycles":3,"exclusive":{"key":"finished"},"failurePolicy":{},"monitors":[{"alerts":[{"name":"BadMode","policy":"record","severity":"Warning","when":"object.data.mode != ''normal''"}],"interval":"1s","name":"settings","resource":{"apiVersion":"v1","kind":"ConfigMap","labels":{"app":"finished"}},"target":"here","value":"size(object.data.mode)"}],"phases":[{"name":"work","steps":[{"inject":{"target":"here","template":{"duration":"3s","patch":{"patch":{"data":{"mode":"bad"}}},"target":{"apiVersion":"v1","kind":"ConfigMap","labelSelector":"app=finished"}}},"name":"fault"},{"name":"probe","pod":{"command":["sh","-c","echo attempt $SOAK_ATTEMPT; echo {\\\"before\\\": ${run.passed}} > /tmp/outputs; test $SOAK_CYCLE != 2"],"image":"localhost/busybox:1","resultsFile":"/tmp/outputs","target":"here"},"retry":{"backoff":"1s","limit":1,"when":"true"}}]}],"rerun":"first","results":{"retention":{"failed":50,"passed":10},"store":"ConfigMap"},"seed":42,"serviceAccountName":"soak","snapshot":[{"apiVersion":"v1","kind":"ConfigMap","labels":{"app":"finished"}}],"suspendedTime":"Counted","targets":[{"name":"here"}]},"operatorVersion":"0.1.0","kubernetesVersion":"v1.34.3","crds":[{"name":"soakruns.soak.dev","served":["v1alpha1"],"generation":1}],"writtenAt":"2026-12-30T18:27:16.092Z"},"snapshots":[{"moment":"Start","at":"2026-12-30T18:27:16.092Z","objects":[{"kind":"v1 ConfigMap","namespace":"format-1","name":"finished-settings","uid":"b3527f89-6ec8-49c4-85e8-5ac5e531206d","resourceVersion":"339"}]},{"moment":"End","at":"2026-12-30T18:27:39.395Z","objects":[{"kind":"v1 ConfigMap","namespace":"format-1","name":"finished-settings","uid":"b3527f89-6ec8-49c4-85e8-5ac5e531206d","resourceVersion":"627"}]}],"alerts":[{"monitor":"settings","alert":"BadMode","subject":"here/finished-settings","severity":"Warning","policy":"record","since":"2026-12-30T18:27:17.750Z","firedAt":"2026-12-30T18:27:17.791Z","resolvedAt":"2026-12-30T18:27:21.352Z","cause":"value 3: object.data.mode != ''normal''"},{"monitor":"settings","alert":"BadMode","subject":"here/finished-settings","severity":"Warning","policy":"record","since":"2026-12-30T18:27:24.698Z","firedAt":"2026-12-30T18:27:24.703Z","resolvedAt":"2026-12-30T18:27:27.770Z","cause":"value 3: object.data.mode != ''normal''"},{"monitor":"settings","alert":"BadMode","subject":"here/finished-settings","severity":"Warning","policy":"record","since":"2026-12-30T18:27:34.225Z","firedAt":"2026-12-30T18:27:34.251Z","resolvedAt":"2026-12-30T18:27:37.221Z","cause":"value 3: object.data.mode != ''normal''"}],"monitors":[{"name":"settings","kind":"resource","samples":24,"fired":3,"widthMillis":1000,"buckets":[[1798655236000,1,6.0,6.0,6.0],[1798655237000,1,3.0,3.0,3.0],[1798655238000,1,3.0,3.0,3.0],[1798655239000,1,3.0,3.0,3.0],[1798655240000,1,3.0,3.0,3.0],[1798655241000,1,6.0,6.0,6.0],[1798655242000,1,6.0,6.0,6.0],[1798655243000,1,6.0,6.0,6.0],[1798655244000,1,3.0,3.0,3.0],[1798655245000,1,3.0,3.0,3.0],[1798655246000,1,3.0,3.0,3.0],[1798655247000,1,6.0,6.0,6.0],[1798655248000,1,6.0,6.0,6.0],[1798655249000,1,6.0,6.0,6.0],[1798655250000,1,6.0,6.0,6.0],[1798655251000,1,6.0,6.0,6.0],[1798655252000,1,6.0,6.0,6.0],[1798655253000,1,6.0,6.0,6.0],[1798655254000,2,3.0,3.0,3.0],[1798655255000,1,3.0,3.0,3.0],[1798655256000,1,3.0,3.0,3.0],[1798655257000,1,6.0,6.0,6.0],[1798655258000,1,6.0,6.0,6.0]]}],"environment":{"kubernetesVersion":"v1.34.3","operatorVersion":"0.1.0","parameters":{},"specDigest":"sha256:7de6af1eca15ee66db9e77df73a14a45","specGeneration":1,"targets":{"here":"v1.34.3"},"seed":42}}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:415f5dea9a2c2515e3014d92a3cabbb492951f64cd2609cf97c0c3bd6c8b19ec
    creationTimestamp: '2026-12-30T18:27:39Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/outcome: Succeeded
      soak.dev/record: summary
      soak.dev/run: finished
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 1ad7979b-ed57-4ce3-aa48-775264bdd705
    name: finished-1a641615-a1-summary
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: finished
      uid: 1ad7979b-ed57-4ce3-aa48-775264bdd705
    resourceVersion: '651'
    uid: 627c5eb8-22a9-436c-9cf4-ea684702358a
- apiVersion: v1
  data:
    spec.json: '{"serviceAccountName":"soak","templateRef":{"name":"nap"},"cycles":6,"failurePolicy":{},"parameters":[{"name":"pause","value":"short"}],"phases":[{"name":"work","steps":[{"name":"settled","outputs":[{"name":"size","value":"size(object.data.mode)"},{"name":"before","value":"run.passed"}],"wait":{"resource":{"apiVersion":"v1","kind":"ConfigMap","name":"canary"},"until":"object != null"}}]}],"criteria":{"minSuccessRate":"0.9"},"results":{"store":"ConfigMap","retention":{"failed":50,"passed":50},"objectStore":{"url":"file:///results/naps","maxWaiting":5}},"suspendedTime":"Counted"}'
    template.json: '{"generation":1,"name":"nap","uid":"91c97f09-8058-4736-b65a-b8682881c5b3"}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:e78465c00703d123ff871cba32b4a757341451a1051c91152e63f3344591f8eb
    creationTimestamp: '2026-12-30T18:27:14Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/record: spec
      soak.dev/run: night-1
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 6a428054-c7c1-41cb-a993-427e300ecc34
    name: night-1-79ae289a-a1-spec
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: night-1
      uid: 6a428054-c7c1-41cb-a993-427e300ecc34
    resourceVersion: '353'
    uid: ca0c3d7f-f14d-42b8-89d8-f4f0f11003a5
- apiVersion: v1
  data:
    start.json: '{"manifest":{"requestedBy":"kubectl-client-side-apply","specDigest":"sha256:aa386888cd8a076307b46896e3a6f1df","spec":{"criteria":{"minSuccessRate":"0.9"},"cycles":6,"failurePolicy":{},"parameters":[{"name":"pause","value":"short"}],"phases":[{"name":"work","steps":[{"name":"settled","outputs":[{"name":"size","value":"size(object.data.mode)"},{"name":"before","value":"run.passed"}],"wait":{"resource":{"apiVersion":"v1","kind":"ConfigMap","name":"canary"},"until":"object != null"}}]}],"results":{"objectStore":{"maxWaiting":5,"url":"file:///results/naps"},"retention":{"failed":50,"passed":50},"store":"ConfigMap"},"serviceAccountName":"soak","suspendedTime":"Counted","templateRef":{"name":"nap"}},"template":"nap","operatorVersion":"0.1.0","kubernetesVersion":"v1.34.3","crds":[{"name":"soakruns.soak.dev","served":["v1alpha1"],"generation":1}],"writtenAt":"2026-12-30T18:27:16.025Z"},"snapshot":null}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:d0bb467df3e65cca4450ab74cf6d7f54c3226541d543350ae29220afc73fdde9
    creationTimestamp: '2026-12-30T18:27:16Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/record: start
      soak.dev/run: night-1
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 6a428054-c7c1-41cb-a993-427e300ecc34
    name: night-1-79ae289a-a1-start
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: night-1
      uid: 6a428054-c7c1-41cb-a993-427e300ecc34
    resourceVersion: '370'
    uid: d67f566c-6385-4b71-acec-a4379d3a76f0
- apiVersion: v1
  data:
    spec.json: '{"serviceAccountName":"soak","templateRef":{"name":"nap"},"cycles":6,"failurePolicy":{},"parameters":[{"name":"pause","value":"short"}],"phases":[{"name":"work","steps":[{"name":"settled","outputs":[{"name":"size","value":"size(object.data.mode)"},{"name":"before","value":"run.passed"}],"wait":{"resource":{"apiVersion":"v1","kind":"ConfigMap","name":"canary"},"until":"object != null"}}]}],"criteria":{"minSuccessRate":"0.9"},"results":{"store":"ConfigMap","retention":{"failed":50,"passed":50},"objectStore":{"url":"file:///results/naps","maxWaiting":5}},"suspendedTime":"Counted","rerun":"again"}'
    template.json: '{"generation":1,"name":"nap","uid":"91c97f09-8058-4736-b65a-b8682881c5b3"}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:0cb357756d934fb75f4b5697d1cd7293f6aede21577e6e3833cda27f4fcf1df4
    creationTimestamp: '2026-12-30T18:27:15Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/record: spec
      soak.dev/run: night-2
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: bcc120d3-2f89-46a4-9b64-0b318c40f9f1
    name: night-2-d27b690b-a1-spec
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: night-2
      uid: bcc120d3-2f89-46a4-9b64-0b318c40f9f1
    resourceVersion: '356'
    uid: 5ce600d7-d30c-4d01-a13e-328a92c0dea2
- apiVersion: v1
  data:
    start.json: '{"manifest":{"requestedBy":"kubectl-client-side-apply","specDigest":"sha256:aa386888cd8a076307b46896e3a6f1df","spec":{"criteria":{"minSuccessRate":"0.9"},"cycles":6,"failurePolicy":{},"parameters":[{"name":"pause","value":"short"}],"phases":[{"name":"work","steps":[{"name":"settled","outputs":[{"name":"size","value":"size(object.data.mode)"},{"name":"before","value":"run.passed"}],"wait":{"resource":{"apiVersion":"v1","kind":"ConfigMap","name":"canary"},"until":"object != null"}}]}],"rerun":"again","results":{"objectStore":{"maxWaiting":5,"url":"file:///results/naps"},"retention":{"failed":50,"passed":50},"store":"ConfigMap"},"serviceAccountName":"soak","suspendedTime":"Counted","templateRef":{"name":"nap"}},"template":"nap","operatorVersion":"0.1.0","kubernetesVersion":"v1.34.3","crds":[{"name":"soakruns.soak.dev","served":["v1alpha1"],"generation":1}],"writtenAt":"2026-12-30T18:27:15.996Z"},"snapshot":null}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:14a2da3bd8f338df46f4e1152583d34c3d43cf6e73d2b46b0a5b79298b7db725
    creationTimestamp: '2026-12-30T18:27:16Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/record: start
      soak.dev/run: night-2
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: bcc120d3-2f89-46a4-9b64-0b318c40f9f1
    name: night-2-d27b690b-a1-start
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: night-2
      uid: bcc120d3-2f89-46a4-9b64-0b318c40f9f1
    resourceVersion: '369'
    uid: e36452bc-8a7e-4e18-95d4-28ce0e2de102
- apiVersion: v1
  data:
    spec.json: '{"serviceAccountName":"soak","templateRef":{"name":"nap"},"cycles":6,"failurePolicy":{},"exclusive":{"key":"naps"},"parameters":[{"name":"pause","value":"short"}],"phases":[{"name":"work","steps":[{"name":"settled","outputs":[{"name":"size","value":"size(object.data.mode)"},{"name":"before","value":"run.passed"}],"wait":{"resource":{"apiVersion":"v1","kind":"ConfigMap","name":"canary"},"until":"object != null"}}]}],"criteria":{"minSuccessRate":"0.9"},"results":{"store":"ConfigMap","retention":{"failed":50,"passed":50},"objectStore":{"url":"file:///results/naps","maxWaiting":5}},"suspendedTime":"Counted","rerun":"scheduled"}'
    template.json: '{"generation":1,"name":"nap","uid":"91c97f09-8058-4736-b65a-b8682881c5b3"}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:b163574cfe1b3eefc1ab411916cbacdbd0c2d984428ddbe69d9a85cfa2cef83a
    creationTimestamp: '2026-12-30T18:27:19Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/record: spec
      soak.dev/run: night-3
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 3728fbd0-0186-4117-9c39-c2a9c9928000
    name: night-3-ace23db5-a1-spec
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: night-3
      uid: 3728fbd0-0186-4117-9c39-c2a9c9928000
    resourceVersion: '467'
    uid: 56057db4-e598-4341-86d3-90b5d23c8463
- apiVersion: v1
  data:
    start.json: '{"manifest":{"requestedBy":"unknown","specDigest":"sha256:951542d85167c4df53f35c7eefa581b6","spec":{"criteria":{"minSuccessRate":"0.9"},"cycles":6,"exclusive":{"key":"naps"},"failurePolicy":{},"parameters":[{"name":"pause","value":"short"}],"phases":[{"name":"work","steps":[{"name":"settled","outputs":[{"name":"size","value":"size(object.data.mode)"},{"name":"before","value":"run.passed"}],"wait":{"resource":{"apiVersion":"v1","kind":"ConfigMap","name":"canary"},"until":"object != null"}}]}],"rerun":"scheduled","results":{"objectStore":{"maxWaiting":5,"url":"file:///results/naps"},"retention":{"failed":50,"passed":50},"store":"ConfigMap"},"serviceAccountName":"soak","suspendedTime":"Counted","templateRef":{"name":"nap"}},"template":"nap","operatorVersion":"0.1.0","kubernetesVersion":"v1.34.3","crds":[{"name":"soakruns.soak.dev","served":["v1alpha1"],"generation":1}],"writtenAt":"2026-12-30T18:27:19.394Z"},"snapshot":null}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:baf712da1aeb5c5d30c4fd3269c5c3afbf1197feaa29d21e253a24466c2e9c24
    creationTimestamp: '2026-12-30T18:27:19Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/record: start
      soak.dev/run: night-3
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 3728fbd0-0186-4117-9c39-c2a9c9928000
    name: night-3-ace23db5-a1-start
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: night-3
      uid: 3728fbd0-0186-4117-9c39-c2a9c9928000
    resourceVersion: '472'
    uid: 3388c571-5700-45d3-9696-006e107e3e97
kind: List
