# Generated from charts/soak-operator/templates/gitops.yaml by deploy/generate.sh. Do not edit.
---
# Source: soak-operator/templates/gitops.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: soak-operator-gitops
  labels:
    app.kubernetes.io/name: soak-operator
    app.kubernetes.io/instance: soak-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/part-of: soak-operator
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [soak.dev]
        apiVersions: ["*"]
        resources: [soakruns, failureinjections]
        operations: [CREATE, UPDATE]
  matchConditions:
    # The operator must still be able to remove its finalizer from an object that is older than this policy.
    - name: adds-ttl
      expression: has(object.spec.ttlAfterFinished) && (oldObject == null || !has(oldObject.spec.ttlAfterFinished))
    # Self-healing ignores deleted hooks.
    - name: is-no-hook
      expression: "!object.metadata.?annotations.orValue({}).exists(key, key in ['argocd.argoproj.io/hook', 'helm.sh/hook'])"
  validations:
    - expression: >-
        !dyn(object.metadata).?managedFields.orValue([]).exists(entry,
        entry.?manager.orValue('') in ['argocd-controller', 'kustomize-controller'])
      message: >-
        spec.ttlAfterFinished: must be unset if Argo CD or Flux applies the object, because it would be created and
        executed again after each deletion; to repeat a run, use rerunToken or a SoakSchedule
---
# Source: soak-operator/templates/gitops.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: soak-operator-gitops
  labels:
    app.kubernetes.io/name: soak-operator
    app.kubernetes.io/instance: soak-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/part-of: soak-operator
spec:
  policyName: soak-operator-gitops
  validationActions: [Deny]

