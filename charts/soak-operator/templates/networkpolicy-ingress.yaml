{{- with .Values.metrics.networkPolicy }}
{{- if .enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "soak-operator.fullname" $ }}-ingress
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "soak-operator.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "soak-operator.selectorLabels" $ | nindent 6 }}
  policyTypes: [Ingress]
  {{- with .from }}
  ingress:
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
        - port: metrics
  {{- end }}
{{- end }}
{{- end }}
