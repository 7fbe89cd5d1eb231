{{- /*
Runs before `helm uninstall` deletes the operator. Without the operator, nothing reverts active faults, and their injections and runs can't
be deleted. The Job uses the service account of the operator, which may already change runs and injections.

`helm template` has no cluster, so that lookup returns nothing. The Job is omitted then, because tools that apply the
output don't know hooks: they would abort all runs at each installation. Argo CD knows them, so gitops.uninstallHook adds the Job.
*/}}
{{- if or (.Values.gitops).uninstallHook (lookup "batch/v1" "Job" .Release.Namespace "") }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "soak-operator.fullname" . }}-abort
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "soak-operator.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    # Helm 3.18 and later print the remaining runs and injections.
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # Shorter than Helm's default timeout of 5 minutes, so that Helm reports why the Job failed.
  activeDeadlineSeconds: 280
  template:
    metadata:
      # Not the selector labels of the operator: the metrics Service must not select this pod.
      labels:
        app.kubernetes.io/name: {{ include "soak-operator.name" . }}-abort
        app.kubernetes.io/part-of: soak-operator
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "soak-operator.podSpec" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: abort
          image: {{ include "soak-operator.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            {{- with .Values.watchNamespace }}
            - --watch-namespace={{ . }}
            {{- end }}
            - abort-all
            - --timeout=4m
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            {{- include "soak-operator.containerSecurityContext" . | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
{{- end }}
