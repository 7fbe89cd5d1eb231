{{- with .Values.metrics.dashboards }}
{{- if .enabled }}
{{- $values := . }}
{{- range $path, $_ := $.Files.Glob "files/dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "soak-operator.fullname" $ }}-dashboard-{{ base $path | trimPrefix "soak-" | trimSuffix ".json" }}
  namespace: {{ default $.Release.Namespace $values.namespace | quote }}
  labels:
    {{- include "soak-operator.labels" $ | nindent 4 }}
    {{- with $values.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  {{ base $path }}: |
    {{- $.Files.Get $path | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
