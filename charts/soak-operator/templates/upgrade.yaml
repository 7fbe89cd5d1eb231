{{- /*
Rejects an upgrade that would harm active runs and injections. If watchNamespace or the service account changes, or a tenant namespace is
removed, the new operator might not revert their faults. If watchNamespace changes or leader election is turned on, the old and the new
operator don't share a lease, so both would execute steps.

`helm template` skips this check, because `lookup` returns nothing without a cluster.
*/}}
{{- $name := include "soak-operator.fullname" . }}
{{- $named := lookup "apps/v1" "Deployment" .Release.Namespace $name }}
{{- $deployed := list }}
{{- range (lookup "apps/v1" "Deployment" .Release.Namespace "").items }}
{{- $labels := default (dict) .metadata.labels }}
{{- if and (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (eq (get $labels "app.kubernetes.io/part-of") "soak-operator") }}
{{- $deployed = append $deployed . }}
{{- end }}
{{- end }}
{{- range ternary $deployed (list $named) (empty $named) }}
{{- $before := dict }}
{{- $helperArgument := "" }}
{{- $helperNamespace := default $.Release.Namespace $.Values.nodeHelper.namespace }}
{{- range .spec.template.spec.containers }}
{{- range .args }}
{{- $helperArgument = ternary . $helperArgument (hasPrefix "--node-helper-namespace=" .) }}
{{- end }}
{{- range .env }}
{{- $_ := set $before .name .value }}
{{- end }}
{{- end }}
{{- $watched := default "" $before.SOAK_WATCH_NAMESPACE }}
{{- $change := "" }}
{{- if ne .metadata.name $name }}
{{- $change = "nameOverride and fullnameOverride can't change" }}
{{- else if ne $watched $.Values.watchNamespace }}
{{- $change = "watchNamespace can't change" }}
{{- else if and $.Values.leaderElection.enabled (eq (toString $before.SOAK_LEADER_ELECT) "false") }}
{{- $change = "leaderElection.enabled can't change to true" }}
{{- else if ne .spec.template.spec.serviceAccountName (include "soak-operator.serviceAccountName" $) }}
{{- $change = "serviceAccount.name can't change" }}
{{- else if and $helperArgument (not (and $.Values.nodeHelper.enabled (hasSuffix (printf "=%s" $helperNamespace) $helperArgument))) }}
{{- $change = "nodeHelper.enabled and nodeHelper.namespace can't change" }}
{{- end }}
{{- range dig "metadata" "annotations" "soak.dev/created" "" . | splitList "," | compact }}
{{- if not (index $.Values . "create") }}
{{- $change = printf "%s.create can't change to false" . }}
{{- end }}
{{- end }}
{{- $tenants := $.Values.rbac.tenantNamespaces }}
{{- $removed := list }}
{{- /* The chart before 0.1.0 wrote no annotations, and allowed all namespaces by default. */}}
{{- $hasAnnotations := hasKey (dig "metadata" "annotations" (dict) .) "soak.dev/created" }}
{{- range dig "metadata" "annotations" "soak.dev/tenant-namespaces" (ternary "" "*" $hasAnnotations) . | splitList "," | compact }}
{{- if not (or $watched (has . $tenants) (has "*" $tenants)) }}
{{- $removed = append $removed . }}
{{- end }}
{{- end }}
{{- if and (or $change $removed) ($.Capabilities.APIVersions.Has "soak.dev/v1alpha1") }}
{{- range $kind := list "FailureInjection" "SoakRun" }}
{{- range (lookup "soak.dev/v1alpha1" $kind $watched "").items }}
{{- $namespace := .metadata.namespace }}
{{- $isRemoved := or (has $namespace $removed) (and (has "*" $removed) (not (has $namespace $tenants))) }}
{{- if and (or $change $isRemoved) (has "soak.dev/cleanup" (default (list) .metadata.finalizers)) }}
{{- $problem := default (printf "rbac.tenantNamespaces must contain %s" $namespace) $change }}
{{- fail (printf "%s while %s %s/%s is active: wait until all runs and injections have finished, or abort them" $problem $kind $namespace .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
