{{- define "soak-operator.binding" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if .namespace }}RoleBinding{{ else }}ClusterRoleBinding{{ end }}
metadata:
  name: {{ .role }}
  {{- with .namespace }}
  namespace: {{ . | quote }}
  {{- end }}
  labels:
    {{- include "soak-operator.labels" .root | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ .role }}
subjects:
  - {kind: ServiceAccount, name: {{ include "soak-operator.serviceAccountName" .root }}, namespace: {{ .root.Release.Namespace | quote }}}
{{- end }}
{{- if .Values.rbac.create }}
{{- $fullname := include "soak-operator.fullname" . }}
{{- $labels := include "soak-operator.labels" . }}
{{- $subject := printf "{kind: ServiceAccount, name: %s, namespace: %q}" (include "soak-operator.serviceAccountName" .) .Release.Namespace }}
# Permissions in the whole cluster. They reveal only the existence and the labels of namespaces, and the definitions of
# custom kinds.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $fullname }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  # The provenance of a run contains the versions of the custom kinds that the run uses.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [get]
  # Shows whether a namespace is being deleted and whether it allows injections. The UID of kube-system identifies the
  # cluster.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  # Has the addresses of the API server, which network faults don't affect.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    resourceNames: [kubernetes]
    verbs: [get]
---
{{ include "soak-operator.binding" (dict "root" . "role" $fullname) }}
---
# Permissions in watchNamespace, or in all namespaces if that is empty.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $fullname }}-watch
  labels:
    {{- $labels | nindent 4 }}
rules:
  # patch and update set the finalizer, and spec.abort when the operator is uninstalled. delete removes finished objects
  # after their TTL.
  - apiGroups: [soak.dev]
    resources: [soakruns, failureinjections]
    verbs: [get, list, watch, patch, update, delete]
  # patch sets spec.abort when the operator is uninstalled.
  - apiGroups: [soak.dev]
    resources: [soaksearches]
    verbs: [get, list, watch, patch]
  # The runs of a schedule or search are created, aborted and deleted as its service account.
  - apiGroups: [soak.dev]
    resources: [soakschedules, soaktemplates]
    verbs: [get, list, watch]
  - apiGroups: [soak.dev]
    resources: [soakruns/status, failureinjections/status, soakschedules/status, soaksearches/status, soaktemplates/status]
    verbs: [patch, update]
  # The admission plugin OwnerReferencesPermissionEnforcement requires this permission for owner references to runs and
  # injections.
  - apiGroups: [soak.dev]
    resources: [soakruns/finalizers, failureinjections/finalizers]
    verbs: [update]
  # The operator watches pods with its label. They are created and deleted as the service account of the run.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  # A namespace whose NetworkPolicies restrict egress can call only its own pods and Services through the operator.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [list]
  - apiGroups: [""]
    resources: [services]
    verbs: [list]
  # patch increases the count of a repeated event.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
{{ include "soak-operator.binding" (dict "root" . "role" (printf "%s-watch" $fullname) "namespace" .Values.watchNamespace) }}
---
# Permissions in the namespaces in which runs can execute steps. `impersonate` gives the operator the permissions of
# every service account of the namespace. In kube-system, these are the permissions of a cluster administrator. The
# operator can't impersonate users or groups.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $fullname }}-tenant
  labels:
    {{- $labels | nindent 4 }}
rules:
  # Steps and faults are executed as the service account of the run. get shows whether that account exists.
  - apiGroups: [""]
    resources: [serviceaccounts]
    verbs: [get, impersonate]
  # Records are created once, read for reports and deleted by retention. They are never changed.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create, get, list, delete]
  # Leases are the mutexes of runs.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create, get, update, delete]
{{- $tenants := .Values.rbac.tenantNamespaces }}
{{- if .Values.watchNamespace }}
{{- $tenants = list .Values.watchNamespace }}
{{- else if has "*" $tenants }}
{{- $tenants = list "" }}
{{- end }}
{{- range $tenants }}
---
{{ include "soak-operator.binding" (dict "root" $ "role" (printf "%s-tenant" $fullname) "namespace" .) }}
{{- end }}
---
# Permissions in the namespace of the operator.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $fullname }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  # Leader lease. RBAC can't restrict the creation of objects by name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create, get, list, watch, patch, update]
  # The operator reads the image for helper pods from its own pod.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
  # Kill switch for injections.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [soak-kill-switch]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $fullname }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $fullname }}
subjects:
  - {{ $subject }}
{{- if .Values.rbac.createAggregateRoles }}
---
# Permissions for users. Only the operator can write a status, so that users can't forge a verdict.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: soak-admin
  labels:
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [soak.dev]
    resources: [soakruns, failureinjections, soakschedules, soaksearches, soaktemplates]
    verbs: [get, list, watch, create, patch, update, delete, deletecollection]
  - apiGroups: [soak.dev]
    resources: [soakruns/status, failureinjections/status, soakschedules/status, soaksearches/status, soaktemplates/status]
    verbs: [get]
---
# Users who can create a run, a schedule or a search can act as any service account of the namespace. The same applies to users
# who can create pods.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: soak-edit
  labels:
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [soak.dev]
    resources: [soakruns, failureinjections, soakschedules, soaksearches, soaktemplates]
    verbs: [get, list, watch, create, patch, update, delete]
  - apiGroups: [soak.dev]
    resources: [soakruns/status, failureinjections/status, soakschedules/status, soaksearches/status, soaktemplates/status]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: soak-view
  labels:
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [soak.dev]
    resources:
      - soakruns
      - soakruns/status
      - failureinjections
      - failureinjections/status
      - soakschedules
      - soakschedules/status
      - soaksearches
      - soaksearches/status
      - soaktemplates
      - soaktemplates/status
    verbs: [get, list, watch]
{{- end }}
{{- end }}
