{{- define "soak-operator.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- /* The maximum length of the names of Services and Jobs is 63. A limit of 55 leaves room for the suffix "-metrics". */}}
{{- define "soak-operator.fullname" -}}
{{- $name := include "soak-operator.name" . }}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 55 | trimSuffix "-" }}
{{- else if contains $name .Release.Name }}
{{- .Release.Name | trunc 55 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name $name | trunc 55 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "soak-operator.serviceAccountName" -}}
{{- if .Values.serviceAccount.create }}
{{- default (include "soak-operator.fullname" .) .Values.serviceAccount.name }}
{{- else }}
{{- required "serviceAccount.name is required if serviceAccount.create is false" .Values.serviceAccount.name }}
{{- end }}
{{- end }}

{{- define "soak-operator.selectorLabels" -}}
app.kubernetes.io/name: {{ include "soak-operator.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* Helm adds the label managed-by. The manifests in deploy/ are rendered from the same templates and must not have it. */}}
{{- define "soak-operator.labels" -}}
{{ include "soak-operator.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/part-of: soak-operator
{{- end }}

{{- /* Settings that the pods of the operator and of the uninstall hook share. */}}
{{- define "soak-operator.podSpec" -}}
serviceAccountName: {{ include "soak-operator.serviceAccountName" . }}
{{- /* The image or the platform sets the user: OpenShift rejects a fixed user or group. */}}
{{- $context := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if and .Values.results.volume (not (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}
{{- $_ := set $context "fsGroup" 65532 }}
{{- end }}
{{- range $field, $value := .Values.podSecurityContext }}
{{- $_ := set $context $field $value }}
{{- end }}
securityContext:
  {{- toYaml $context | nindent 2 }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "soak-operator.containerSecurityContext" -}}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{- range $field, $value := .Values.securityContext }}
{{- $_ := set $context $field $value }}
{{- end }}
{{- toYaml $context }}
{{- end }}

{{- define "soak-operator.image" -}}
{{- if .Values.image.digest }}
{{- printf "%s@%s" .Values.image.repository .Values.image.digest }}
{{- else }}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) }}
{{- end }}
{{- end }}
