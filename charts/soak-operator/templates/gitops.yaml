{{- if .Values.gitops.rejectTTL }}
{{- $name := printf "%s-gitops" (include "soak-operator.fullname" .) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "soak-operator.labels" . | nindent 4 }}
spec:
  matchConstraints:
    {{- with .Values.watchNamespace }}
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ . | quote }}}
    {{- end }}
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "soak-operator.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
