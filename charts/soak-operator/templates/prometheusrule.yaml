{{- with .Values.metrics.prometheusRule }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "soak-operator.fullname" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "soak-operator.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- $values := . }}
{{- $rules := $.Files.Get "files/dashboards/alerts.yaml" | fromYaml }}
{{- range $rules.groups }}
{{- range .rules }}
{{- $_ := set .annotations "runbook_url" (replace "docs/troubleshooting.md" $values.runbookURL .annotations.runbook_url) }}
{{- end }}
{{- end }}
spec:
  {{- toYaml $rules | nindent 2 }}
{{- end }}
{{- end }}
