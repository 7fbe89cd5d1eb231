{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "soak-operator.fullname" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "soak-operator.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "soak-operator.selectorLabels" $ | nindent 6 }}
  endpoints:
    - port: metrics
      interval: {{ .interval }}
      # Keeps the label `namespace` of the metrics, which names the namespace of the run.
      honorLabels: true
{{- end }}
{{- end }}
