//! A workload with the Services and disruption budgets of its pods.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::{
    api::{
        apps::v1::{DaemonSet, Deployment, StatefulSet},
        core::v1::{
            Container, LimitRange, Pod, PodSpec, PodTemplateSpec, ResourceQuota, ResourceRequirements, Service,
        },
        networking::v1::NetworkPolicy,
        policy::v1::PodDisruptionBudget,
    },
    apimachinery::pkg::{apis::meta::v1::LabelSelector, util::intstr::IntOrString},
};
use kube::core::SelectorExt;

use crate::{
    Refusal, Routes, TestOptions, WorkloadKind, budgets, container, openapi::Document, ports, quota,
    requests::encode_path, rollout,
};
use soak_api::{
    gitops,
    spec::{owner::Owner, selector},
};
use soak_expr::parse_quantity;

/// Mode that the `network` faults of a workload can have.
#[derive(Clone, Debug, PartialEq, Eq, strum::Display)]
pub enum NetworkMode {
    EphemeralContainer,
    Node,
    /// Both modes are ruled out, for this reason.
    Impossible(String),
}

/// Program that runs a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Tool {
    K6,
    Locust,
}

/// Script of a user that sends the load.
#[derive(Clone, Debug)]
pub struct Script {
    pub tool: Tool,
    /// Name of the file that the tool runs.
    pub main: String,
    /// Contents of all files, by their names.
    pub files: BTreeMap<String, String>,
    /// Name of a ConfigMap that has these files already.
    pub config_map: Option<String>,
}

/// Way in which a change of the template replaces the pods.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Strategy {
    Rolling {
        max_unavailable: Option<IntOrString>,
    },
    Recreate,
    OnDelete,
    /// The `partition` of a `StatefulSet` holds back some pods.
    Partitioned,
    /// The restart of a Rollout evicts each pod before it starts another one.
    Evictions,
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
pub struct Pods {
    pub selector: LabelSelector,
    pub template: PodTemplateSpec,
    pub replicas: i32,
    pub(crate) strategy: Strategy,
    pub is_paused: bool,
    pub gitops: Option<gitops::Tool>,
    pub(crate) services: rollout::Services,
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
            services: rollout::Services::default(),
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
            services: rollout::Services::default(),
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
            services: rollout::Services::default(),
        }
    }
}

/// Facts about a workload, the other objects of its namespace, and what the cluster allows.
#[derive(Clone, Debug)]
pub struct Workload {
    pub kind: WorkloadKind,
    pub name: String,
    pub namespace: String,
    pub pods: Pods,
    pub services: Vec<Service>,
    pub budgets: Vec<PodDisruptionBudget>,
    /// Selectors of the workloads in the namespace, by their kinds and names. They are read only for `--worker-label`.
    pub controllers: Vec<(Owner, LabelSelector)>,
    pub quotas: Vec<ResourceQuota>,
    pub limit_ranges: Vec<LimitRange>,
    pub network_policies: Vec<NetworkPolicy>,
    pub routes: Routes,
    /// Pods of other workloads that the Services of this one select.
    pub neighbors: Vec<Pod>,
    /// Spec of one of the pods, with what webhooks and defaults have added.
    pub running_spec: Option<PodSpec>,
    /// Spec with which the cluster would admit the pod of the load, or the message with which it refuses that. Unset without a dry run.
    pub admitted_worker: Option<Result<Box<PodSpec>, String>>,
    /// Name of the main container, if the options select one.
    pub selected_container: Option<String>,
    /// Reason why a `podLeaks` monitor can't inspect the pods.
    pub inspection_obstacle: Option<String>,
    /// Whether a `podUsage` monitor can take its place.
    pub can_read_usage: bool,
    pub network_mode: NetworkMode,
    /// Reason why no helper on a node can kill a container.
    pub helper_obstacle: Option<String>,
    /// Workload of `--replace-dependency`.
    pub dependency: Option<Box<Self>>,
    /// Number of these pods that the operator lets one fault affect.
    pub max_targets: u64,
    /// Name of the proxy of a service mesh, through which the pods send their traffic.
    pub proxy: Option<String>,
    /// Whether the cluster chooses the user of each pod, and refuses others.
    pub assigns_users: bool,
    /// OpenAPI spec of the pods.
    pub description: Option<Document>,
    pub script: Option<Script>,
}

impl Workload {
    /// Returns a workload that is alone in its namespace, in a cluster that allows everything.
    pub fn new(kind: WorkloadKind, name: &str, namespace: &str, pods: Pods) -> Self {
        Self {
            kind,
            name: name.into(),
            namespace: namespace.into(),
            pods,
            services: Vec::new(),
            budgets: Vec::new(),
            controllers: Vec::new(),
            quotas: Vec::new(),
            limit_ranges: Vec::new(),
            network_policies: Vec::new(),
            routes: Routes::default(),
            neighbors: Vec::new(),
            running_spec: None,
            admitted_worker: None,
            selected_container: None,
            inspection_obstacle: None,
            can_read_usage: true,
            network_mode: NetworkMode::EphemeralContainer,
            helper_obstacle: None,
            dependency: None,
            max_targets: u64::MAX,
            proxy: None,
            assigns_users: false,
            description: None,
            script: None,
        }
    }

    /// Sets the Services of the namespace. Of those of a Rollout, only the stable or active one may get the load.
    pub fn set_services(&mut self, mut all: Vec<Service>) {
        let rollout::Services { stable, next } = &self.pods.services;
        all.retain(|service| match stable {
            Some(_) => service.metadata.name == *stable || !ports::selects(service, self),
            None => next.is_none() || service.metadata.name != *next,
        });
        self.services = all;
    }

    /// Makes the container that the options select the main one.
    pub fn select_container(&mut self, options: &TestOptions) -> Result<(), Refusal> {
        self.selected_container = container::select(self, options)?;
        Ok(())
    }

    /// Returns the selectors of the Services that select the pods.
    pub fn service_selectors(&self) -> BTreeSet<&BTreeMap<String, String>> {
        let services = self.services.iter().filter(|service| ports::selects(service, self));
        services.filter_map(|service| service.spec.as_ref()?.selector.as_ref()).collect()
    }

    /// Returns the URL at which the API server passes a request for a path on to the port for clients.
    pub fn proxy_url(&self, options: &TestOptions, path: &str) -> Result<String, Refusal> {
        let port = ports::choose(self, options, true).map_err(|problem| Refusal::Impossible(problem.describe()))?;
        let path = encode_path(path);
        // Such a segment would lead to other parts of the API server.
        if path.split(['/', '?']).any(|segment| segment.to_ascii_lowercase().replace("%2e", ".") == "..") {
            return Err(Refusal::Impossible("the path must not have the segment ..".into()));
        }
        Ok(format!("/api/v1/namespaces/{}/services/{}/proxy{path}", self.namespace, port.proxy_name()))
    }

    pub fn owner(&self) -> Owner {
        Owner { kind: self.kind.to_string(), name: self.name.clone() }
    }

    /// Returns whether the pods run in gVisor, which has its own processes and its own network.
    pub(crate) fn is_sandboxed(&self) -> bool {
        let class = self.pod().and_then(|pod| pod.runtime_class_name.as_deref());
        class.is_some_and(|name| ["gvisor", "runsc"].iter().any(|it| name.contains(it)))
    }

    /// Rules out all that a sandbox hides.
    pub fn exclude_sandbox(&mut self) {
        if self.is_sandboxed() {
            let reason = "the pods run in gVisor, which hides their processes and their network".to_owned();
            self.network_mode = NetworkMode::Impossible(reason.clone());
            (self.inspection_obstacle, self.helper_obstacle) = (Some(reason.clone()), Some(reason));
        }
    }

    /// Returns whether a proxy in the pods or on their node acknowledges the packets for a dependency.
    pub(crate) fn has_proxy(&self) -> bool {
        const OF_DATABASES: [&str; 3] = ["cloud-sql-proxy", "gce-proxy", "alloydb-auth-proxy"];
        let containers = self
            .running_pod()
            .into_iter()
            .flat_map(|pod| pod.containers.iter().chain(pod.init_containers.iter().flatten()));
        let mut images = containers.filter_map(|it| container::repository(it.image.as_deref()?).rsplit('/').next());
        self.proxy.is_some() || images.any(|name| OF_DATABASES.contains(&name))
    }

    pub fn uses_host_network(&self) -> bool {
        self.pod().is_some_and(|pod| pod.host_network == Some(true))
    }

    /// Returns the spec of the pods.
    pub(crate) const fn pod(&self) -> Option<&PodSpec> {
        self.pods.template.spec.as_ref()
    }

    /// Returns the spec of a pod that runs, or else that of the template.
    pub fn running_pod(&self) -> Option<&PodSpec> {
        self.running_spec.as_ref().or(self.pod())
    }

    /// Returns the time in seconds after which all liveness and readiness probes have reacted to a failure.
    pub(crate) fn probe_seconds(&self) -> u64 {
        let containers = self.pod().into_iter().flat_map(|pod| &pod.containers);
        let probes = containers.flat_map(|it| it.liveness_probe.iter().chain(&it.readiness_probe));
        // The defaults are those of Kubernetes.
        let or = |field: Option<i32>, default: u64| field.map_or(default, |value| value.unsigned_abs().into());
        let times =
            probes.map(|it| or(it.period_seconds, 10) * or(it.failure_threshold, 3) + or(it.timeout_seconds, 1));
        times.max().unwrap_or(0)
    }

    /// Returns the names of the containers that run next to the main one.
    pub(crate) fn other_containers(&self) -> Vec<&str> {
        let (Some(pod), Some(main)) = (self.running_pod(), self.container()) else { return Vec::new() };
        let sidecars = pod.init_containers.iter().flatten().filter(|it| quota::is_sidecar(it));
        pod.containers.iter().chain(sidecars).map(|it| it.name.as_str()).filter(|name| *name != main.name).collect()
    }

    /// Returns whether a container is part of the template, unlike one that a webhook adds.
    pub(crate) fn has_in_template(&self, name: &str) -> bool {
        self.template_containers().any(|container| container.name == name)
    }

    fn template_containers(&self) -> impl Iterator<Item = &Container> {
        self.containers().iter().chain(self.pod().into_iter().flat_map(|it| it.init_containers.iter().flatten()))
    }

    /// Returns the images that a new pod pulls again by a tag, which can name another build by then.
    pub(crate) fn pulled_images(&self) -> BTreeSet<&str> {
        let pulled =
            self.template_containers().filter(|container| container.image_pull_policy.as_deref() == Some("Always"));
        pulled.filter_map(|container| container.image.as_deref()).filter(|image| !image.contains('@')).collect()
    }

    /// Returns one of these images whose tag names no version, such as `latest` or `main`.
    pub(crate) fn moving_image(&self) -> Option<&str> {
        let has_version =
            |image: &str| image[container::repository(image).len()..].contains(|it: char| it.is_ascii_digit());
        self.pulled_images().into_iter().find(|image| !has_version(image))
    }

    /// Returns whether a rollout can't stop a pod before it has started another one.
    pub(crate) fn needs_extra_pod(&self) -> bool {
        let Strategy::Rolling { max_unavailable } = &self.pods.strategy else { return false };
        let percent = |share: &str| share.strip_suffix('%').and_then(|it| it.parse::<u64>().ok()).unwrap_or(0);
        match (self.kind, max_unavailable) {
            (_, Some(IntOrString::Int(pods))) => *pods == 0,
            (WorkloadKind::Deployment, Some(IntOrString::String(share))) => {
                percent(share).saturating_mul(self.replicas()) < 100
            }
            (WorkloadKind::Deployment, None) => self.replicas() < 4,
            (_, Some(IntOrString::String(share))) => percent(share) == 0,
            (_, None) => false,
        }
    }

    pub(crate) fn containers(&self) -> &[Container] {
        self.pod().map_or(&[], |pod| &pod.containers)
    }

    /// Returns the container of the application.
    pub fn container(&self) -> Option<&Container> {
        match &self.selected_container {
            Some(name) => self.containers().iter().find(|container| container.name == *name),
            None => container::find_main(self, self.containers().iter()),
        }
    }

    pub fn replicas(&self) -> u64 {
        self.pods.replicas.try_into().unwrap_or(0)
    }

    pub(crate) fn memory_limit(&self) -> Option<f64> {
        let limit = |resources: &ResourceRequirements| parse_quantity(&resources.limits.as_ref()?.get("memory")?.0);
        let of_container = self.container().and_then(|container| limit(container.resources.as_ref()?));
        of_container.or_else(|| limit(self.pod()?.resources.as_ref()?))
    }

    /// Returns whether a change of the template replaces the pods.
    pub(crate) fn can_restart(&self) -> bool {
        !matches!(self.pods.strategy, Strategy::OnDelete | Strategy::Partitioned) && !self.pods.is_paused
    }

    /// Returns whether an update stops all pods at the same time.
    pub(crate) fn updates_all_at_once(&self) -> bool {
        match &self.pods.strategy {
            Strategy::Recreate => true,
            Strategy::Rolling { max_unavailable: Some(IntOrString::String(share)) } => share == "100%",
            Strategy::Rolling { max_unavailable: Some(IntOrString::Int(pods)) } => {
                self.pods.replicas > 1 && *pods >= self.pods.replicas
            }
            Strategy::Rolling { max_unavailable: None }
            | Strategy::OnDelete
            | Strategy::Partitioned
            | Strategy::Evictions => false,
        }
    }

    /// Returns whether an update has a time without a ready pod. A Deployment with one replica starts the next one first.
    pub(crate) fn updates_with_outage(&self) -> bool {
        let replaces_only_pod = match &self.pods.strategy {
            Strategy::Rolling { max_unavailable: Some(IntOrString::Int(pods)) } => *pods > 0,
            // A Deployment rounds a percentage down, and the others round it up.
            Strategy::Rolling { max_unavailable: Some(share) } => {
                self.kind != WorkloadKind::Deployment && budgets::count(share, self.replicas()) > Some(0)
            }
            _ => self.kind != WorkloadKind::Deployment,
        };
        self.updates_all_at_once() || self.replicas() == 1 && replaces_only_pod
    }

    /// Returns whether a label selector selects the pods.
    pub(crate) fn is_selected_by(&self, selector: &LabelSelector) -> bool {
        let labels = self.pods.template.metadata.as_ref().and_then(|metadata| metadata.labels.clone());
        selector::parse(selector).is_ok_and(|selector| selector.matches(&labels.unwrap_or_default()))
    }
}
