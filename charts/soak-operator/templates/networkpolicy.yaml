{{- if .Values.networks.policy }}
{{- /* The networks that the operator denies by default, except networks whose packets never leave its pod. */}}
{{- $denied := concat .Values.networks.denied (list "169.254.0.0/16" "100.100.100.200/32" "168.63.129.16/32" "192.0.0.192/32" "fe80::/10" "fd00:c1::a9fe:a9fe/128" "fd00:ec2::/32" "fd20:ce::254/128" "fd00:42::42/128" "fd00:a9fe:a9fe::1/128") }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "soak-operator.fullname" . }}-egress
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "soak-operator.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "soak-operator.selectorLabels" . | nindent 6 }}
  policyTypes: [Egress]
  egress:
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
    {{- range $all, $separator := dict "0.0.0.0/0" "." "::/0" ":" }}
    {{- if not (has $all $denied) }}
    - to:
        - ipBlock:
            cidr: {{ $all | quote }}
            except:
              {{- range $denied }}
              {{- if contains $separator . }}
              - {{ . | quote }}
              {{- end }}
              {{- end }}
    {{- end }}
    {{- end }}
    {{- if .Values.networks.allowPods }}
    - to:
        - namespaceSelector: {}
    {{- end }}
    {{- range .Values.networks.allowed }}
    - to:
        - ipBlock:
            cidr: {{ . | quote }}
    {{- end }}
    {{- with .Values.networks.egress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
