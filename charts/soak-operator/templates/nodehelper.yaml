{{- if .Values.nodeHelper.enabled }}
{{- $name := .Values.nodeHelper.serviceAccountName }}
{{- $namespace := default .Release.Namespace .Values.nodeHelper.namespace }}
{{- $fullname := include "soak-operator.fullname" . }}
{{- $labels := include "soak-operator.labels" . }}
# The operator creates the helper pods with this service account. The pods have another one, because a node can request
# tokens for the service accounts of its pods.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
automountServiceAccountToken: false
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  # patch sets the deadline of a helper pod to stop it.
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, get, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $namespace | quote }}}
---
# The operator can act as this service account even if rbac.tenantNamespaces doesn't contain the namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $fullname }}-node-helper
  namespace: {{ $namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [serviceaccounts]
    resourceNames: [{{ $name }}]
    verbs: [get, impersonate]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $fullname }}-node-helper
  namespace: {{ $namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $fullname }}-node-helper
subjects:
  - {kind: ServiceAccount, name: {{ include "soak-operator.serviceAccountName" . }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
{{- end }}
