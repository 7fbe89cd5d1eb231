{{- if .Values.rbac.testAccounts }}
# Permissions of runs with spec.test. They exceed those of the role edit, with the roles of Argo Rollouts and metrics-server, only by
# pods/ephemeralcontainers.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: soak-test
  labels:
    {{- include "soak-operator.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [configmaps, pods/log, secrets, services/proxy], verbs: [get]}
  - {apiGroups: [""], resources: [events, limitranges, resourcequotas], verbs: [list]}
  - {apiGroups: [""], resources: [pods, services], verbs: [create, delete, get, list, patch, watch]}
  - {apiGroups: [""], resources: [pods/ephemeralcontainers], verbs: [patch]}
  - {apiGroups: [""], resources: [pods/eviction, pods/exec], verbs: [create]}
  - {apiGroups: [apps], resources: [daemonsets, deployments, statefulsets], verbs: [get, list, patch, watch]}
  - {apiGroups: [apps], resources: [replicasets], verbs: [delete, list]}
  - {apiGroups: [argoproj.io], resources: [rollouts], verbs: [get, list, patch, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
  - {apiGroups: [metrics.k8s.io], resources: [pods], verbs: [list]}
  - {apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies], verbs: [list]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [list]}
  - {apiGroups: [soak.dev], resources: [failureinjections], verbs: [create, delete, get, list, patch, watch]}
  - {apiGroups: [soak.dev], resources: [soakruns], verbs: [get, list]}
---
# Permissions of schedules and searches that create such runs.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: soak-scheduler
  labels:
    {{- include "soak-operator.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [services], verbs: [list]}
  - {apiGroups: [apps], resources: [daemonsets, deployments, statefulsets], verbs: [list]}
  - {apiGroups: [argoproj.io], resources: [rollouts], verbs: [list]}
  - {apiGroups: [soak.dev], resources: [soakruns], verbs: [create, delete, patch]}
  - {apiGroups: [soak.dev], resources: [soakschedules], verbs: [create, patch]}
{{- $namespaces := without .Values.rbac.tenantNamespaces "*" }}
{{- if .Values.watchNamespace }}
{{- $namespaces = list .Values.watchNamespace }}
{{- end }}
{{- range $namespace := $namespaces }}
{{- range $name := list "soak-test" "soak-scheduler" }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "soak-operator.labels" $ | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "soak-operator.labels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ $namespace | quote }}}]
{{- end }}
{{- end }}
{{- end }}
