apiVersion: v1
items:
- apiVersion: v1
  data:
    record.json: '{"schema":"soak.dev/cycle-record/v1","run":{"name":"active","namespace":"format-1","uid":"8d035792-0d24-4236-9d0e-edd14600d314","attempt":1},"section":"Cycle","cycle":1,"startedAt":"2026-12-30T18:27:16.238Z","finishedAt":"2026-12-30T18:27:19.641Z","seconds":3.403,"outcome":"Succeeded","environment":{"kubernetesVersion":"v1.34.3","operatorVersion":"0.1.0","parameters":{},"specDigest":"sha256:6587f49201b236a12ea13a0838fab69a","specGeneration":1,"roles":{"primary":"east","secondary":"west"},"targets":{"east":"v1.34.3","west":"v1.34.3"},"seed":56569965448224},"phases":[{"name":"work","attempts":1,"startedAt":"2026-12-30T18:27:16.238Z","finishedAt":"2026-12-30T18:27:19.641Z","seconds":3.403,"outcome":"Succeeded","steps":[{"name":"marker","kind":"apply","state":"Succeeded","attempts":1,"outcome":"Succeeded","startedAt":"2026-12-30T18:27:16.238Z","finishedAt":"2026-12-30T18:27:16.595Z","seconds":0.357,"target":"east"},{"name":"fault","kind":"inject","state":"Succeeded","attempts":1,"outcome":"Succeeded","startedAt":"2026-12-30T18:27:16.595Z","runningAt":"2026-12-30T18:27:16.939Z","finishedAt":"2026-12-30T18:27:19.641Z","seconds":2.702,"pendingSeconds":0.344,"outputs":{"activeSeconds":1.439311961,"fault":"patch","injectedAt":"2026-12-30T18:27:18.083688039+00:00","targets":"ConfigMap format-1/active-settings","timeToRecoverSeconds":1.439}}]}],"alerts":[{"monitor":"settings","alert":"BadMode","subject":"active-settings","severity":"Warning","policy":"record","since":"2026-12-30T18:27:18.591Z","firedAt":"2026-12-30T18:27:18.596Z","resolvedAt":"2026-12-30T18:27:19.641Z","cause":"value 1: object.data.mode != ''normal''"}],"monitors":[{"name":"settings","kind":"resource","samples":0,"fired":1,"widthMillis":60000,"buckets":[]}]}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:7227a88f92d0e311b5b3bb72d27a41631e1a2632ca7487f8460f6a3de31c7ccb
    creationTimestamp: '2026-12-30T18:27:20Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/cycle: '1'
      soak.dev/outcome: Succeeded
      soak.dev/record: cycle
      soak.dev/run: active
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 8d035792-0d24-4236-9d0e-edd14600d314
    name: active-337338b2-a1-c000001
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: active
      uid: 8d035792-0d24-4236-9d0e-edd14600d314
    resourceVersion: '504'
    uid: e8f18cb6-e2cf-4347-a1ab-e9c1f17f36f4
- apiVersion: v1
  data:
    spec.json: '{"serviceAccountName":"soak","templateRef":{"name":"switch"},"cycles":3,"cycleTimeout":"8760h","failurePolicy":{},"targets":[{"name":"east"},{"name":"west"}],"roles":{"rotate":"AfterSuccess","primary":"east","secondary":"west"},"exclusive":{"key":"database"},"phases":[{"name":"work","steps":[{"name":"marker","apply":{"target":"primary","manifest":{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"active-marker"}},"deleteAfter":"Run"}},{"name":"fault","timeout":"8760h","inject":{"template":{"duration":"${cycle.number == 2 ? ''10m'' : ''1s''}","patch":{"patch":[{"op":"replace","path":"/data/mode","value":"bad"}],"type":"Json"},"target":{"apiVersion":"v1","kind":"ConfigMap","labelSelector":"app in (active)"}}}}]}],"monitors":[{"name":"settings","interval":"1m","resource":{"apiVersion":"v1","kind":"ConfigMap","labels":{"app":"active"}},"alerts":[{"name":"BadMode","when":"object.data.mode != ''normal''","severity":"Warning","policy":"record"}]}],"cleanup":[{"name":"result","apply":{"manifest":{"apiVersion":"v1","data":{"result":"${run.passed} cycles, then ${roles.primary}, ${targets.east.reachable}"},"kind":"ConfigMap","metadata":{"name":"active-result"}},"deleteAfter":"Never"}}],"criteria":{},"results":{"store":"ConfigMap","retention":{"failed":50,"passed":50}},"suspendedTime":"Counted"}'
    template.json: '{"generation":1,"name":"switch","uid":"3720e671-1da3-4d72-809f-1749c5856555"}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:6587f49201b236a12ea13a0838fab69a63c1604895e93b6e941944fbb29e638e
    creationTimestamp: '2026-12-30T18:27:15Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/record: spec
      soak.dev/run: active
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 8d035792-0d24-4236-9d0e-edd14600d314
    name: active-337338b2-a1-spec
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: active
      uid: 8d035792-0d24-4236-9d0e-edd14600d314
    resourceVersion: '362'
    uid: 6cadd064-e3e1-4ee6-8e28-6be1ea27a892
- apiVersion: v1
  data:
    start.json: '{"manifest":{"requestedBy":"kubectl-client-side-apply","specDigest":"sha256:6587f49201b236a12ea13a0838fab69a","spec":{"cleanup":[{"apply":{"deleteAfter":"Never","manifest":{"apiVersion":"v1","data":{"result":"${run.passed} cycles, then ${roles.primary}, ${targets.east.reachable}"},"kind":"ConfigMap","metadata":{"name":"active-result"}}},"name":"result"}],"criteria":{},"cycleTimeout":"8760h","cycles":3,"exclusive":{"key":"database"},"failurePolicy":{},"monitors":[{"alerts":[{"name":"BadMode","policy":"record","severity":"Warning","when":"object.data.mode != ''normal''"}],"interval":"1m","name":"settings","resource":{"apiVersion":"v1","kind":"ConfigMap","labels":{"app":"active"}}}],"phases":[{"name":"work","steps":[{"apply":{"deleteAfter":"Run","manifest":{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"active-marker"}},"target":"primary"},"name":"marker"},{"inject":{"template":{"duration":"${cycle.number == 2 ? ''10m'' : ''1s''}","patch":{"patch":[{"op":"replace","path":"/data/mode","value":"bad"}],"type":"Json"},"target":{"apiVersion":"v1","kind":"ConfigMap","labelSelector":"app in (active)"}}},"name":"fault","timeout":"8760h"}]}],"results":{"retention":{"failed":50,"passed":50},"store":"ConfigMap"},"roles":{"primary":"east","rotate":"AfterSuccess","secondary":"west"},"serviceAccountName":"soak","suspendedTime":"Counted","targets":[{"name":"east"},{"name":"west"}],"templateRef":{"name":"switch"}},"template":"switch","operatorVersion":"0.1.0","kubernetesVersion":"v1.34.3","crds":[{"name":"soakruns.soak.dev","served":["v1alpha1"],"generation":1}],"writtenAt":"2026-12-30T18:27:16.015Z"},"snapshot":null}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:32038bf38b630373d9a6d4f82c967f34c9d0d0dc0dd010717d6d8a9dd2f3e124
    creationTimestamp: '2026-12-30T18:27:16Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/record: start
      soak.dev/run: active
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 8d035792-0d24-4236-9d0e-edd14600d314
    name: active-337338b2-a1-start
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: active
      uid: 8d035792-0d24-4236-9d0e-edd14600d314
    resourceVersion: '368'
    uid: 2aa21e2c-4322-49bb-aa55-734e024b0377
- apiVersion: v1
  data:
    record.json: '{"schema":"soak.dev/cycle-record/v1","run":{"name":"resting","namespace":"format-1","uid":"80b6488b-4ff6-4928-8f70-3255052b3071","attempt":1},"section":"Cycle","cycle":1,"startedAt":"2026-12-30T18:27:16.152Z","finishedAt":"2026-12-30T18:27:17.183Z","seconds":1.031,"outcome":"Succeeded","environment":{"kubernetesVersion":"v1.34.3","operatorVersion":"0.1.0","parameters":{},"specDigest":"sha256:0b529b915ce6402d0374fed4fc4e4d40","specGeneration":1,"seed":99843498220586},"phases":[{"name":"work","attempts":1,"startedAt":"2026-12-30T18:27:16.152Z","finishedAt":"2026-12-30T18:27:17.183Z","seconds":1.031,"outcome":"Succeeded","steps":[{"name":"nap","kind":"sleep","state":"Succeeded","attempts":1,"outcome":"Succeeded","startedAt":"2026-12-30T18:27:16.152Z","runningAt":"2026-12-30T18:27:16.152Z","finishedAt":"2026-12-30T18:27:17.183Z","seconds":1.031,"pendingSeconds":0.0}]}]}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:60b90e8392af6e7618aeac41c928f7f71dba217c9665dc64d6f91ac22ead818c
    creationTimestamp: '2026-12-30T18:27:17Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/cycle: '1'
      soak.dev/outcome: Succeeded
      soak.dev/record: cycle
      soak.dev/run: resting
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 80b6488b-4ff6-4928-8f70-3255052b3071
    name: resting-5acea03e-a1-c000001
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: resting
      uid: 80b6488b-4ff6-4928-8f70-3255052b3071
    resourceVersion: '422'
    uid: bee086bf-c005-4059-b5d2-81c55e71f928
- apiVersion: v1
  data:
    start.json: '{"manifest":{"requestedBy":"kubectl-client-side-apply","specDigest":"sha256:0b529b915ce6402d0374fed4fc4e4d40","spec":{"cooldown":"10m","criteria":{},"cycles":2,"failurePolicy":{},"phases":[{"name":"work","steps":[{"name":"nap","sleep":{"duration":"1s"}}]}],"results":{"retention":{"failed":50,"passed":50},"store":"ConfigMap"},"serviceAccountName":"soak","suspendedTime":"Excluded"},"operatorVersion":"0.1.0","kubernetesVersion":"v1.34.3","crds":[{"name":"soakruns.soak.dev","served":["v1alpha1"],"generation":1}],"writtenAt":"2026-12-30T18:27:16.112Z"},"snapshot":null}'
  immutable: true
  kind: ConfigMap
  metadata:
    annotations:
      soak.dev/digest: sha256:1fbf9e2ee2428460b3d1722ab7a4158d8f289d5108a26a287ebef5a1625a8cb3
    creationTimestamp: '2026-12-30T18:27:16Z'
    labels:
      app.kubernetes.io/managed-by: soak-operator
      soak.dev/record: start
      soak.dev/run: resting
      soak.dev/run-attempt: '1'
      soak.dev/run-uid: 80b6488b-4ff6-4928-8f70-3255052b3071
    name: resting-5acea03e-a1-start
    namespace: format-1
    ownerReferences:
    - apiVersion: soak.dev/v1alpha1
      controller: true
      kind: SoakRun
      name: resting
      uid: 80b6488b-4ff6-4928-8f70-3255052b3071
    resourceVersion: '372'
    uid: eff5829f-a3d8-46ce-9828-39e2b65ef035
kind: List
