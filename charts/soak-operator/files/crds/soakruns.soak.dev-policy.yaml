# Generated from crates/api by `cargo xtask generate`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: soakruns.soak.dev
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - soak.dev
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - soakruns
      - failureinjections
      scope: '*'
  validations:
  - expression: object.spec[?'rerunToken'].orValue(dyn(null)) != oldObject.spec[?'rerunToken'].orValue(dyn(null)) || variables.changed.size() == 0
    messageExpression: '''spec.'' + variables.changed.join('', spec.'') + (object.kind == ''FailureInjection'' ? '': only abort and ttlAfterFinished can be changed; create another injection instead'' : '': only suspend, resumeToken, abort and ttlAfterFinished can be changed; to start a new run attempt with the new spec, also change rerunToken'')'
    reason: Invalid
  variables:
  - expression: '["activeDeadline","alternatives","cleanup","cleanupTimeout","clusters","cooldown","criteria","cycleTimeout","cycles","delete","dns","dryRun","duration","effect","failurePolicy","failureRules","holdOnFailure","injections","kubeconfigSecretRef","loads","monitors","mutex","network","node","notifications","onNoTarget","parameters","patch","phases","podKill","process","recovery","resource","results","roleSwapPolicy","roles","scale","seed","serviceAccountName","setup","setupTimeout","snapshots","startAt","startingDeadline","stress","suspendedTimePolicy","target","templateRef","toxiproxy"].filter(field, object.spec[?field].orValue(dyn(null)) != oldObject.spec[?field].orValue(dyn(null)) && !([dyn(null), dyn(false), dyn([])].exists(empty, empty == object.spec[?field].orValue(dyn(null))) && [dyn(null), dyn(false), dyn([])].exists(empty, empty == oldObject.spec[?field].orValue(dyn(null)))))'
    name: changed
