image:
  # Registry and name of the operator's image.
  repository: localhost/soak-operator
  # Tag of the image. Defaults to the appVersion of the chart. If `digest` is set, the tag is ignored.
  tag: ""
  # Digest of the image, such as sha256:0123….
  digest: ""
  # Pull policy of the image: Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
# Secrets for the registry in the namespace of the release, each with a `name`.
imagePullSecrets: []
# Secrets with which workers and helpers pull the operator's image, each with a `name`. Create them in each namespace
# with runs, and in the namespace of the node helpers.
helperImagePullSecrets: []

# Name of the chart in labels and in the names of objects.
nameOverride: ""
# Name of the created objects. Defaults to a name that contains the name of the release.
fullnameOverride: ""

# Number of replicas. Only the leader reconciles. Further replicas shorten a failover.
replicaCount: 1
leaderElection:
  # Whether replicas elect a leader. Must be true for more than one replica.
  enabled: true

# Namespace whose runs the operator reconciles, and the only one in which it gets permissions. If empty, it reconciles
# the runs of all namespaces. For other namespaces, install further releases with crds.install=false and
# rbac.createAggregateRoles=false. Two releases must not watch the same namespace.
watchNamespace: ""

# Maximum number of runs of one namespace that are reconciled concurrently. All namespaces together can have twice as
# many.
maxConcurrentReconciles: 8
log:
  # Format of the log lines: json or text.
  format: json
  # Minimum level of the log lines (error, warn, info, debug or trace), or a list of target=level as in RUST_LOG.
  level: info

crds:
  # Whether to install and upgrade the CRDs and their admission policy with the release. If the CRDs were installed with
  # kubectl or by another release, either disable this value or run `helm install --take-ownership`.
  install: true
  # Whether to keep the CRDs when the release is uninstalled. Deleting them deletes all runs and records.
  keep: true

rbac:
  # Whether to create the roles of the operator.
  create: true
  # Whether to create the roles soak-admin, soak-edit and soak-view, which extend the roles admin, edit and view of the
  # cluster. Don't disable them while runs are active, because their service accounts can lose permissions.
  createAggregateRoles: true
  # Namespaces in which runs can execute steps. In these namespaces, the operator can act as any service account. Runs
  # in other namespaces fail with ImpersonationDenied. ["*"] stands for all namespaces and makes the operator as
  # powerful as a cluster administrator. If watchNamespace is set, runs can execute steps only in that namespace, and
  # this list is ignored.
  tenantNamespaces: []
  # Whether to create the service accounts soak-test and soak-scheduler in each tenant namespace, with which users who have the role edit
  # can run tests. Each user who can create runs or pods there gains their permissions. For ["*"], kubectl soak rbac --test-accounts
  # prints the accounts of a namespace.
  testAccounts: false

serviceAccount:
  # Whether to create the service account of the operator.
  create: true
  # Name of the service account. Required if `create` is false. Defaults to the name of the other created objects.
  name: ""
  # Annotations of the service account, for example for a cloud identity.
  annotations: {}

# Object stores for the results of runs. These settings are not needed for runs that name a Secret with credentials.
results:
  # URLs that all runs can access with the identity of the operator, such as s3://soak-results/nightly. Paths below a
  # URL are included. The identity belongs to the service account: set serviceAccount.annotations for IRSA or workload
  # identity, and podLabels for Azure.
  allowedURLs: []
  # Source of the volume for `file:` URLs, such as {persistentVolumeClaim: {claimName: soak-results}}. If empty, runs
  # can't use `file:` URLs.
  volume: {}

# Networks that users can reach through the operator with HTTP requests, kubeconfigs and object stores.
networks:
  # Networks that users can't reach, as CIDRs. The host and the link of the operator and the metadata services of clouds
  # are always denied, unless `allowed` contains them.
  denied: []
  # Exceptions from the denied networks, as CIDRs. Namespaces whose NetworkPolicies restrict egress can reach them too.
  allowed: []
  # Services that such namespaces can call besides their own, as NAME.NAMESPACE, such as prometheus.monitoring.
  sharedServices: []
  # Whether to create a NetworkPolicy that applies both lists to all outgoing connections of the operator's pod. DNS
  # remains allowed.
  policy: false
  # Whether that NetworkPolicy allows connections to all pods, even in a denied network. Cilium needs this, because its CIDRs match
  # no pods. There, also allow the entity kube-apiserver with a CiliumNetworkPolicy.
  allowPods: false
  # Further egress rules of that NetworkPolicy. If the API server or the token service of the operator's cloud identity
  # is in a denied network, add it here.
  egress: []

# Additional environment variables of the operator's container, as in `env` of a container.
extraEnv: []
# ConfigMaps and Secrets with environment variables, as in `envFrom` of a container.
extraEnvFrom: []
# Additional volumes of the operator's pods, as in `volumes` of a pod.
extraVolumes: []
# Mounts of these volumes, as in `volumeMounts` of a container.
extraVolumeMounts: []
# Fields of the pods' security context. Each one replaces its default, which meets the Pod Security Standard `restricted`.
podSecurityContext: {}
# Fields of the containers' security context. Each one replaces its default.
securityContext: {}

# Limits for failure injections. The service account of an injection also needs the permissions for its fault.
injections:
  # Label KEY=VALUE that a namespace must have before injections can affect its objects. If empty, no label is required.
  namespaceLabel: soak.dev/injection=allowed
  # Namespaces whose objects injections never affect. The namespace of the operator is always protected.
  protectedNamespaces: [kube-system]
  # Whether injections can affect cluster-scoped objects, such as nodes.
  allowClusterScoped: false
  # Whether `network` faults can have the mode `EphemeralContainer`. The Role of a run and the policy of its namespace must allow it too.
  allowEphemeralNetwork: true
  # Maximum number of objects that one injection affects.
  maxTargets: 16
  # Maximum percentage of the matching objects that one injection affects.
  maxPercent: 100
  # Maximum number of active injections in all namespaces. One namespace gets at most half of them.
  maxActive: 16
  # Maximum space that a `volumeFill` fault uses in a volume, and maximum memory that a `stress` fault uses in a container.
  maxSize: 100Gi

loads:
  # Maximum number of worker pods of one load. The workers run in the namespace of their run, and count against its quota.
  maxWorkers: 64

# Faults that need a privileged pod on the node of their target: `process`, `dns`, `network` with the mode Node, and `stress`
# with the scope Container. The service account of such an injection needs the permission to execute commands in the target pod.
nodeHelper:
  # Whether to allow these faults.
  enabled: false
  # Namespace of the helper pods. Defaults to the namespace of the release. It must allow privileged pods: set the label
  # pod-security.kubernetes.io/enforce=privileged. Don't let users create runs or pods in it.
  namespace: ""
  # Name of the service account with which the operator creates helper pods. The chart creates it. The pods have the
  # service account `default`, so don't grant permissions to `default` in this namespace.
  serviceAccountName: soak-node-helper

# Whether the cluster's network plugin enforces NetworkPolicies: "true" or "false". If empty, a canary pod tests this
# before each `network` fault with a NetworkPolicy. With "false", the operator rejects these faults. On the command
# line, use --set-string.
networkPolicyEnforced: ""

metrics:
  # Port for `/metrics`.
  port: 8080
  networkPolicy:
    # Whether to create a NetworkPolicy that allows only the peers in `from` to connect to the operator, and only to its
    # metrics port. The kubelet can always connect to the probes.
    enabled: true
    # Peers that can read the metrics, such as the namespace of your Prometheus. The format is that of `ingress.from` in
    # a NetworkPolicy. If empty, no pod can read them.
    from:
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: monitoring
  service:
    # Annotations of the Service for the metrics.
    annotations: {}
  serviceMonitor:
    # Whether to create a ServiceMonitor. Requires the CRDs of the Prometheus Operator.
    enabled: false
    # Interval at which Prometheus reads the metrics.
    interval: 30s
    # Labels of the ServiceMonitor, by which Prometheus selects it.
    labels: {}
  prometheusRule:
    # Whether to create a PrometheusRule with the alerts. Requires the CRDs of the Prometheus Operator.
    enabled: false
    # Labels of the PrometheusRule, by which Prometheus selects it.
    labels: {}
    # Address of the page with the runbooks. The default is its path in the repository of the operator.
    runbookURL: docs/troubleshooting.md
  dashboards:
    # Whether to create a ConfigMap for each Grafana dashboard.
    enabled: false
    # Namespace of the ConfigMaps. Defaults to the namespace of the release.
    namespace: ""
    # Labels of the ConfigMaps, by which the sidecar of Grafana selects them.
    labels: {grafana_dashboard: "1"}

tracing:
  # URL of an OpenTelemetry collector that receives the spans of runs over HTTP, such as http://collector.monitoring:4318. If
  # empty, the operator exports no spans.
  endpoint: ""

healthProbe:
  # Port for the probes of the kubelet. It must differ from metrics.port.
  port: 8081

resources:
  requests:
    # CPU time that the operator requests.
    cpu: 50m
    # Memory that the operator requests.
    memory: 64Mi
  limits:
    # Memory limit of the operator. Should be at least 512Mi. The memory for large inputs, such as specs and logs, grows with it.
    memory: 1Gi

gitops:
  # Whether to reject runs and injections that Argo CD or Flux applies with ttlAfterFinished. These tools would create
  # them again after each deletion.
  rejectTTL: true
  # Whether `helm template` renders the hook that reverts all faults before the operator is removed. Enable it only for a tool that
  # supports the hook pre-delete, such as a recent Argo CD. Other tools would abort all runs at each installation.
  uninstallHook: false

podDisruptionBudget:
  # Maximum number of unavailable replicas. The chart creates the budget only for more than one replica.
  maxUnavailable: 1

# Annotations of the operator's pods.
podAnnotations: {}
# Labels of the operator's pods.
podLabels: {}
# Priority class of the operator's pods.
priorityClassName: ""
# Labels of the nodes on which the operator can run.
nodeSelector: {}
# Taints that the operator's pods tolerate.
tolerations: []
# Affinity of the operator's pods.
affinity: {}
# Topology spread constraints of the operator's pods.
topologySpreadConstraints: []
