//! A workload with the Services and disruption budgets of its pods.

use std::{collections::BTreeSet, fmt::Debug, str::FromStr};

use k8s_openapi::{
    NamespaceResourceScope,
    api::{
        apps::v1::{DaemonSet, Deployment, StatefulSet},
        core::v1::{ConfigMap, Container, Pod, PodSpec, PodTemplateSpec, ResourceQuota, ResourceRequirements, Service},
        policy::v1::PodDisruptionBudget,
    },
    apimachinery::pkg::{apis::meta::v1::LabelSelector, util::intstr::IntOrString},
};
use kube::{Resource, api::ListParams, core::SelectorExt};
use serde::de::DeserializeOwned;

use super::{
    Shape, container, dependencies,
    inspection::{self, NetworkMode},
    openapi::{self, Document},
    ports, quota,
};
use crate::{
    cluster::{self, Cluster, ClusterError},
    error::CliError,
};
use soak_api::{
    gitops, mesh,
    spec::{owner::Owner, selector},
};
use soak_expr::parse_quantity;
use soak_net::cluster::object::is_path_segment;

/// Kinds of workloads, each with its short name in kubectl.
const KINDS: [(Kind, &str); 3] = [(Kind::Deployment, "deploy"), (Kind::StatefulSet, "sts"), (Kind::DaemonSet, "ds")];
/// Number of targets that the operator allows by default.
const MAX_KILLED: u64 = 16;
/// Number of pods with the labels of the workload among which `init` looks for one that it owns.
const MAX_LISTED: u32 = 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
pub(super) enum Kind {
    Deployment,
    StatefulSet,
    DaemonSet,
}

impl Kind {
    /// Returns the CEL condition on a workload that is true while its controller fails to create a pod.
    pub(super) const fn lacks_pods(self) -> &'static str {
        match self {
            Self::Deployment => {
                "object != null && object.?status.?conditions.orValue([]).exists(c, c.type == 'ReplicaFailure' && c.status == 'True')"
            }
            // The other kinds have no such condition. They have a reason to wait only while one of their pods isn't available.
            Self::StatefulSet => {
                "object != null && object.status.replicas < object.spec.replicas && object.status.?availableReplicas.orValue(0) == object.status.replicas"
            }
            Self::DaemonSet => {
                "object != null && object.status.currentNumberScheduled < object.status.desiredNumberScheduled && object.status.numberReady == object.status.currentNumberScheduled"
            }
        }
    }
}

/// Workload on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkloadRef {
    kind: Kind,
    name: String,
}

impl FromStr for WorkloadRef {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "must be deployment/NAME, statefulset/NAME or daemonset/NAME";
        let (given, name) = text.split_once('/').filter(|(_, name)| is_path_segment(name)).ok_or(EXPECTED)?;
        let given = given.strip_suffix(".apps").unwrap_or(given);
        let singular = given.strip_suffix('s').unwrap_or(given);
        let (kind, _) = KINDS
            .into_iter()
            .find(|(kind, short)| kind.to_string().eq_ignore_ascii_case(singular) || *short == given)
            .ok_or(EXPECTED)?;
        Ok(Self { kind, name: name.to_owned() })
    }
}

/// Way in which a change of the template replaces the pods.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Strategy {
    Rolling {
        max_unavailable: Option<IntOrString>,
    },
    Recreate,
    OnDelete,
    /// The `partition` of a `StatefulSet` holds back some pods.
    Partitioned,
}

impl Strategy {
    fn new(type_: Option<&str>, max_unavailable: Option<IntOrString>) -> Self {
        match type_ {
            Some("Recreate") => Self::Recreate,
            Some("OnDelete") => Self::OnDelete,
            _ => Self::Rolling { max_unavailable },
        }
    }
}

/// Fields that all kinds of workloads have.
#[derive(Clone, Debug)]
pub(super) struct Pods {
    pub selector: LabelSelector,
    pub template: PodTemplateSpec,
    pub replicas: i32,
    pub strategy: Strategy,
    pub is_paused: bool,
    pub gitops: Option<gitops::Tool>,
}

impl From<Deployment> for Pods {
    fn from(Deployment { metadata, spec, .. }: Deployment) -> Self {
        let strategy = spec.strategy.unwrap_or_default();
        Self {
            selector: spec.selector,
            template: spec.template,
            replicas: spec.replicas.unwrap_or(0),
            strategy: Strategy::new(
                strategy.type_.as_deref(),
                strategy.rolling_update.and_then(|it| it.max_unavailable),
            ),
            is_paused: spec.paused == Some(true),
            gitops: gitops::find_tool(&metadata),
        }
    }
}

impl From<StatefulSet> for Pods {
    fn from(StatefulSet { metadata, spec, .. }: StatefulSet) -> Self {
        let strategy = spec.update_strategy.unwrap_or_default();
        let rolling = strategy.rolling_update.unwrap_or_default();
        Self {
            selector: spec.selector,
            template: spec.template,
            replicas: spec.replicas.unwrap_or(0),
            strategy: if rolling.partition > Some(0) {
                Strategy::Partitioned
            } else {
                Strategy::new(strategy.type_.as_deref(), rolling.max_unavailable)
            },
            is_paused: false,
            gitops: gitops::find_tool(&metadata),
        }
    }
}

impl From<DaemonSet> for Pods {
    fn from(DaemonSet { metadata, spec, status }: DaemonSet) -> Self {
        let strategy = spec.update_strategy.unwrap_or_default();
        Self {
            selector: spec.selector,
            template: spec.template,
            replicas: status.map_or(0, |status| status.desired_number_scheduled),
            strategy: Strategy::new(
                strategy.type_.as_deref(),
                strategy.rolling_update.and_then(|it| it.max_unavailable),
            ),
            is_paused: false,
            gitops: gitops::find_tool(&metadata),
        }
    }
}

async fn read_pods<K>(cluster: &Cluster, name: &str) -> Result<Option<Pods>, ClusterError>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + Debug + DeserializeOwned + Into<Pods>,
{
    Ok(cluster.api::<K>().get_opt(name).await?.map(Into::into))
}

/// Workload with the other objects of its namespace.
#[derive(Clone, Debug)]
pub struct Workload {
    pub(super) kind: Kind,
    pub(super) name: String,
    pub(super) namespace: String,
    pub(super) pods: Pods,
    pub(super) services: Vec<Service>,
    pub(super) budgets: Vec<PodDisruptionBudget>,
    pub(super) quotas: Vec<ResourceQuota>,
    /// Pods of other workloads that the Services of this one select.
    pub(super) neighbors: Vec<Pod>,
    /// Spec of one of the pods, with what webhooks and defaults have added.
    pub(super) running_spec: Option<PodSpec>,
    /// Name of the main container, if the options select one.
    pub(super) selected_container: Option<String>,
    /// ConfigMaps in the environment of the main container.
    pub(super) config_maps: Vec<ConfigMap>,
    /// Reason why a `podLeaks` monitor can't inspect the pods.
    pub(super) inspection_obstacle: Option<String>,
    pub(super) network_mode: NetworkMode,
    /// Name of the container that a service mesh adds to the pods.
    pub(super) proxy: Option<String>,
    /// Description of the API of the pods.
    pub(super) description: Option<Document>,
}

impl Workload {
    /// Reads a workload. `operator_arguments` are those that the user can see.
    pub async fn read(
        cluster: &Cluster,
        WorkloadRef { kind, name }: &WorkloadRef,
        shape: &Shape,
        operator_arguments: &[String],
    ) -> Result<Self, CliError> {
        let namespace = cluster.namespace().to_owned();
        let pods = match kind {
            Kind::Deployment => read_pods::<Deployment>(cluster, name).await?,
            Kind::StatefulSet => read_pods::<StatefulSet>(cluster, name).await?,
            Kind::DaemonSet => read_pods::<DaemonSet>(cluster, name).await?,
        };
        let Some(pods) = pods else {
            return Err(CliError::InvalidWorkload(format!(
                "{kind} {name} not found in namespace {namespace}; select its namespace with --namespace"
            )));
        };
        let services = cluster::list(&cluster.api(), "").await?;
        let budgets = cluster::list(&cluster.api(), "").await?;
        let (kind, name, config_maps) = (*kind, name.clone(), Vec::new());
        let mut workload = Self {
            kind,
            name,
            namespace,
            pods,
            services,
            budgets,
            // Without the permission, the run shows a lack of room.
            quotas: cluster::list(&cluster.api(), "").await.unwrap_or_default(),
            neighbors: Vec::new(),
            running_spec: None,
            selected_container: None,
            config_maps,
            inspection_obstacle: None,
            network_mode: NetworkMode::EphemeralContainer,
            proxy: None,
            description: None,
        };
        workload.selected_container = container::select(&workload, shape).map_err(CliError::InvalidWorkload)?;
        let mut config_maps = Vec::new();
        for name in workload.container().into_iter().flat_map(dependencies::config_maps).collect::<BTreeSet<_>>() {
            // They only add suggestions, so the user needs no permission for them.
            config_maps.extend(cluster.api::<ConfigMap>().get(name).await);
        }
        let pod = workload.find_pod(cluster).await;
        let inspection_obstacle = inspection::find_obstacle(cluster, &workload, pod.as_ref()).await;
        let network_mode = inspection::find_network_mode(cluster, &workload, pod.as_ref(), operator_arguments).await;
        // A webhook adds the proxy, so the template seldom has it.
        let spec = pod.as_ref().and_then(|pod| pod.spec.as_ref()).or(workload.pod());
        let proxy = spec.and_then(mesh::proxy).map(str::to_owned);
        let (neighbors, running_spec) = (workload.find_neighbors(cluster).await, pod.and_then(|pod| pod.spec));
        Self { neighbors, running_spec, config_maps, inspection_obstacle, network_mode, proxy, ..workload }
            .with_description(cluster, shape)
            .await
    }

    /// Returns one of the pods, if the user can list them.
    async fn find_pod(&self, cluster: &Cluster) -> Option<Pod> {
        let selected = ListParams::default().labels_from(&selector::parse(&self.pods.selector).ok()?).limit(MAX_LISTED);
        let (pods, owner) = (cluster.api::<Pod>().list(&selected).await.ok()?, self.owner());
        pods.into_iter()
            .filter(|pod| owner.owns(&pod.metadata))
            .min_by_key(|pod| pod.metadata.deletion_timestamp.is_some())
    }

    async fn find_neighbors(&self, cluster: &Cluster) -> Vec<Pod> {
        let services = self.services.iter().filter(|service| ports::selects(service, self));
        let selectors: BTreeSet<_> = services.filter_map(|service| service.spec.as_ref()?.selector.as_ref()).collect();
        let (mut found, owner) = (Vec::new(), self.owner());
        for labels in selectors {
            let selector = labels.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(",");
            let pods: Vec<Pod> = cluster::list(&cluster.api(), &selector).await.unwrap_or_default();
            found.extend(pods.into_iter().filter(|pod| {
                let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
                let has_ended =
                    matches!(phase, Some("Succeeded" | "Failed")) || pod.metadata.deletion_timestamp.is_some();
                !has_ended && !owner.owns(&pod.metadata)
            }));
        }
        found
    }

    pub fn owner(&self) -> Owner {
        Owner { kind: self.kind.to_string(), name: self.name.clone() }
    }

    /// Adds the description of the API that `--openapi` names.
    async fn with_description(self, cluster: &Cluster, shape: &Shape) -> Result<Self, CliError> {
        let Some(source) = &shape.openapi else { return Ok(self) };
        match openapi::source::read(cluster, &self, shape, source).await {
            Ok(document) => Ok(Self { description: Some(document), ..self }),
            Err(problem) => Err(CliError::InvalidWorkload(format!("--openapi: {source}: {problem}"))),
        }
    }

    /// Returns the spec of the pods.
    pub(super) const fn pod(&self) -> Option<&PodSpec> {
        self.pods.template.spec.as_ref()
    }

    /// Returns the spec of a pod that runs, or else that of the template.
    pub(super) fn running_pod(&self) -> Option<&PodSpec> {
        self.running_spec.as_ref().or(self.pod())
    }

    /// Returns the names of the containers that run next to the main one.
    pub(super) fn other_containers(&self) -> Vec<&str> {
        let (Some(pod), Some(main)) = (self.running_pod(), self.container()) else { return Vec::new() };
        let sidecars = pod.init_containers.iter().flatten().filter(|it| quota::is_sidecar(it));
        pod.containers.iter().chain(sidecars).map(|it| it.name.as_str()).filter(|name| *name != main.name).collect()
    }

    /// Returns the images that a new pod pulls again by a tag, which can name another build by then.
    pub(super) fn moving_images(&self) -> BTreeSet<&str> {
        let all =
            self.containers().iter().chain(self.pod().into_iter().flat_map(|it| it.init_containers.iter().flatten()));
        let pulled = all.filter(|container| container.image_pull_policy.as_deref() == Some("Always"));
        pulled.filter_map(|container| container.image.as_deref()).filter(|image| !image.contains('@')).collect()
    }

    /// Returns whether a rollout can't stop a pod before it has started another one.
    pub(super) fn needs_extra_pod(&self) -> bool {
        let Strategy::Rolling { max_unavailable } = &self.pods.strategy else { return false };
        let percent = |share: &str| share.strip_suffix('%').and_then(|it| it.parse::<u64>().ok()).unwrap_or(0);
        match (self.kind, max_unavailable) {
            (_, Some(IntOrString::Int(pods))) => *pods == 0,
            (Kind::Deployment, Some(IntOrString::String(share))) => {
                percent(share).saturating_mul(self.replicas()) < 100
            }
            (Kind::Deployment, None) => self.replicas() < 4,
            (_, Some(IntOrString::String(share))) => percent(share) == 0,
            (_, None) => false,
        }
    }

    pub(super) fn containers(&self) -> &[Container] {
        self.pod().map_or(&[], |pod| &pod.containers)
    }

    /// Returns the container of the application.
    pub(super) fn container(&self) -> Option<&Container> {
        match &self.selected_container {
            Some(name) => self.containers().iter().find(|container| container.name == *name),
            None => container::find_main(self, self.containers().iter()),
        }
    }

    pub(super) fn replicas(&self) -> u64 {
        self.pods.replicas.try_into().unwrap_or(0)
    }

    pub(super) fn memory_limit(&self) -> Option<f64> {
        let limit = |resources: &ResourceRequirements| parse_quantity(&resources.limits.as_ref()?.get("memory")?.0);
        let of_container = self.container().and_then(|container| limit(container.resources.as_ref()?));
        of_container.or_else(|| limit(self.pod()?.resources.as_ref()?))
    }

    /// Returns whether a change of the template replaces the pods.
    pub(super) fn can_restart(&self) -> bool {
        !matches!(self.pods.strategy, Strategy::OnDelete | Strategy::Partitioned) && !self.pods.is_paused
    }

    /// Returns whether an update stops all pods at the same time.
    pub(super) fn updates_all_at_once(&self) -> bool {
        match &self.pods.strategy {
            Strategy::Recreate => true,
            Strategy::Rolling { max_unavailable: Some(IntOrString::String(share)) } => share == "100%",
            Strategy::Rolling { max_unavailable: Some(IntOrString::Int(pods)) } => {
                self.pods.replicas > 1 && *pods >= self.pods.replicas
            }
            Strategy::Rolling { max_unavailable: None } | Strategy::OnDelete | Strategy::Partitioned => false,
        }
    }

    /// Returns whether an update has a time without a ready pod. A Deployment with one replica starts the next one first.
    pub(super) fn updates_with_outage(&self) -> bool {
        let replaces_only_pod = match &self.pods.strategy {
            Strategy::Rolling { max_unavailable: Some(IntOrString::Int(pods)) } => *pods > 0,
            // A Deployment rounds a percentage down, and the others round it up.
            Strategy::Rolling { max_unavailable: Some(share) } => {
                self.kind != Kind::Deployment && self.count(share) > Some(0)
            }
            _ => self.kind != Kind::Deployment,
        };
        self.updates_all_at_once() || self.replicas() == 1 && replaces_only_pod
    }

    /// Returns whether a label selector selects the pods.
    pub(super) fn is_selected_by(&self, selector: &LabelSelector) -> bool {
        let labels = self.pods.template.metadata.as_ref().and_then(|metadata| metadata.labels.clone());
        selector::parse(selector).is_ok_and(|selector| selector.matches(&labels.unwrap_or_default()))
    }

    /// Returns the name of the disruption budget of the pods, and how many of them it allows to be down.
    pub(super) fn budget(&self) -> Option<(&str, u64)> {
        let mut budgets = self.budgets.iter().filter_map(|it| it.metadata.name.as_deref().zip(it.spec.as_ref()));
        let (name, budget) =
            budgets.find(|(_, spec)| spec.selector.as_ref().is_some_and(|it| self.is_selected_by(it)))?;
        let by_maximum = budget.max_unavailable.as_ref().and_then(|maximum| self.count(maximum));
        let minimum = budget.min_available.as_ref().and_then(|minimum| self.count(minimum));
        Some((name, by_maximum.unwrap_or(self.replicas().saturating_sub(minimum.unwrap_or(0)))))
    }

    /// Returns how many pods the soak deletes at the same time: as many as the budget allows, and at least one.
    pub(super) fn killed_pods(&self) -> u64 {
        self.budget().map_or(1, |(_, allowed)| allowed.min(self.replicas()).clamp(1, MAX_KILLED))
    }

    /// Returns the number of pods for a number or a percentage, rounded up.
    fn count(&self, value: &IntOrString) -> Option<u64> {
        match value {
            IntOrString::Int(pods) => (*pods).try_into().ok(),
            IntOrString::String(share) => {
                let percent: u64 = share.strip_suffix('%')?.parse().ok()?;
                Some(percent.saturating_mul(self.replicas()).div_ceil(100))
            }
        }
    }
}
