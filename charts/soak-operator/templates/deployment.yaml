{{- if and (gt (int .Values.replicaCount) 1) (not .Values.leaderElection.enabled) }}
{{- fail "replicaCount must be at most 1 if leaderElection.enabled is false: several replicas without a leader would execute steps twice" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "soak-operator.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "soak-operator.labels" . | nindent 4 }}
  annotations:
    # The next upgrade compares its values with these lists.
    soak.dev/created: {{ list (ternary "rbac" "" .Values.rbac.create) (ternary "serviceAccount" "" .Values.serviceAccount.create) | compact | join "," | quote }}
    {{- with .Values.rbac.tenantNamespaces }}
    soak.dev/tenant-namespaces: {{ join "," . | quote }}
    {{- end }}
spec:
  replicas: {{ .Values.replicaCount }}
  revisionHistoryLimit: 3
  strategy:
    type: RollingUpdate
    {{- if not .Values.leaderElection.enabled }}
    # Without leader election, the old pod must stop first. Not Recreate: with server-side apply, a release can't change to that type.
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
    {{- end }}
  selector:
    matchLabels:
      {{- include "soak-operator.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "soak-operator.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        kubectl.kubernetes.io/default-container: operator
        {{- if not .Values.serviceAccount.create }}
        # The pod's token becomes invalid when Helm deletes the service account. This annotation forces a new pod.
        soak.dev/service-account: external
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "soak-operator.podSpec" . | nindent 6 }}
      # Time to finish a status write and to release the leader lease.
      terminationGracePeriodSeconds: 30
      containers:
        - name: operator
          image: {{ include "soak-operator.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - --log-format={{ .Values.log.format }}
            - --log-level={{ .Values.log.level }}
            - --max-concurrent-reconciles={{ .Values.maxConcurrentReconciles }}
            - --injection-namespace-label={{ .Values.injections.namespaceLabel }}
            - --injection-protected-namespaces={{ join "," .Values.injections.protectedNamespaces }}
            - --injection-allow-cluster-scoped={{ .Values.injections.allowClusterScoped }}
            {{- if eq (toString .Values.injections.allowEphemeralNetwork) "false" }}
            - --injection-allow-ephemeral-network=false
            {{- end }}
            - --injection-max-targets={{ .Values.injections.maxTargets }}
            - --injection-max-percent={{ .Values.injections.maxPercent }}
            - --injection-max-active={{ .Values.injections.maxActive }}
            {{- with .Values.injections.maxSize }}
            - --injection-max-size={{ . }}
            {{- end }}
            {{- with .Values.loads }}
            - --load-max-workers={{ .maxWorkers }}
            {{- end }}
            {{- with (.Values.tracing).endpoint }}
            - {{ printf "--otlp-endpoint=%s" . | quote }}
            {{- end }}
            {{- if .Values.nodeHelper.enabled }}
            - --node-helper-namespace={{ default .Release.Namespace .Values.nodeHelper.namespace }}
            - --node-helper-service-account={{ .Values.nodeHelper.serviceAccountName }}
            {{- end }}
            {{- with .Values.networkPolicyEnforced }}
            - --network-policy-enforced={{ . }}
            {{- end }}
          env:
            # glibc keeps free memory in each arena. Without this limit, the threads for long operations would use many
            # arenas.
            - name: MALLOC_ARENA_MAX
              value: "2"
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: SOAK_METRICS_BIND_ADDRESS
              value: "[::]:{{ .Values.metrics.port }}"
            - name: SOAK_HEALTH_PROBE_BIND_ADDRESS
              value: "[::]:{{ .Values.healthProbe.port }}"
            - name: SOAK_LEADER_ELECT
              value: {{ .Values.leaderElection.enabled | quote }}
            {{- with .Values.watchNamespace }}
            - name: SOAK_WATCH_NAMESPACE
              value: {{ . | quote }}
            {{- end }}
            {{- with .Values.helperImagePullSecrets }}
            {{- $names := list }}
            {{- range . }}
            {{- $names = append $names .name }}
            {{- end }}
            - name: SOAK_HELPER_IMAGE_PULL_SECRETS
              value: {{ join "," $names | quote }}
            {{- end }}
            {{- with .Values.networks.denied }}
            - name: SOAK_DENIED_NETWORKS
              value: {{ join "," . | quote }}
            {{- end }}
            {{- with .Values.networks.sharedServices }}
            - name: SOAK_SHARED_SERVICES
              value: {{ join "," . | quote }}
            {{- end }}
            {{- with .Values.networks.allowed }}
            - name: SOAK_ALLOWED_NETWORKS
              value: {{ join "," . | quote }}
            {{- end }}
            {{- with .Values.results.allowedURLs }}
            - name: SOAK_RESULTS_ALLOWED_URLS
              value: {{ join "," . | quote }}
            {{- end }}
            {{- if .Values.results.volume }}
            - name: SOAK_RESULTS_VOLUME_PATH
              value: /var/lib/soak-results
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: metrics
              containerPort: {{ .Values.metrics.port }}
            - name: probes
              containerPort: {{ .Values.healthProbe.port }}
          livenessProbe:
            httpGet:
              path: /healthz
              port: probes
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /readyz
              port: probes
            periodSeconds: 5
            timeoutSeconds: 3
          securityContext:
            {{- include "soak-operator.containerSecurityContext" . | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          {{- $mounts := default list .Values.extraVolumeMounts }}
          {{- $volumes := default list .Values.extraVolumes }}
          {{- with .Values.results.volume }}
          {{- $mounts = prepend $mounts (dict "name" "results" "mountPath" "/var/lib/soak-results") }}
          {{- $volumes = prepend $volumes (merge (dict "name" "results") .) }}
          {{- end }}
          {{- with $mounts }}
          volumeMounts:
            {{- toYaml . | nindent 12 }}
          {{- end }}
      {{- with $volumes }}
      volumes:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
