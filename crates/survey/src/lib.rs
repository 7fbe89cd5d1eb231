//! Reads what the plan of a test must know about a workload and its namespace. It changes nothing.
//!
//! The operator gives it the client of a run's service account, and the plugin that of the user.

mod fleet;
mod inspection;
mod routes;

use std::{fmt::Debug, time::Duration};

use futures::AsyncReadExt;
use k8s_openapi::{
    NamespaceResourceScope,
    api::{
        apps::v1::{DaemonSet, Deployment, StatefulSet},
        core::v1::{Pod, PodTemplateSpec},
    },
    apimachinery::pkg::apis::meta::v1::LabelSelector,
};
use kube::{Api, Client, Resource, ResourceExt, api::ListParams};
use serde::de::DeserializeOwned;

use soak_api::{
    mesh,
    spec::{
        owner::Owner,
        selector,
        test::{TestOptions, WorkloadKind, WorkloadRef, is_name},
    },
    text,
};
use soak_generator::{Pods, Refusal, Rollout, Workload};
use soak_net::cluster::{client::PROXY_REQUEST, error::ApiFailure, pages::Pages};

pub use fleet::{find_matches, read_annotation, read_fleet};

/// Maximum number of objects of one kind.
const MAX_OBJECTS: usize = 5_000;
/// Maximum number of pods that are read to find one that the workload owns.
const MAX_LISTED: u32 = 50;
/// Maximum number of the selectors of Services whose pods are read, and of the other pods that are kept for each.
const MAX_SELECTORS: usize = 16;
const MAX_NEIGHBORS: usize = 16;
/// Maximum time for the response of the service. Some generate their OpenAPI spec on the first request.
const FETCH_TIMEOUT: Duration = Duration::from_secs(30);

/// Failed survey.
#[derive(Debug, thiserror::Error)]
pub enum SurveyError {
    #[error("{} {} not found in namespace {namespace}", workload.kind, workload.name)]
    NotFound { workload: WorkloadRef, namespace: String },
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error(transparent)]
    Api(#[from] ApiFailure),
}

/// Limits of the operator for faults.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub allows_ephemeral_network: bool,
    pub has_node_helpers: bool,
    /// Number and percentage of the pods that one fault can affect.
    pub max_targets: u64,
    pub max_percent: u64,
}

impl Limits {
    /// Returns the number of the pods of a workload that one fault can affect.
    fn count_targets(self, workload: &Workload) -> u64 {
        let by_share = if self.max_percent < 100 { workload.replicas() * self.max_percent / 100 } else { u64::MAX };
        self.max_targets.min(by_share).max(1)
    }
}

/// Identity with which the survey reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    /// A user, who then grants the test its permissions.
    User,
    /// A user who prints a test for the service account `soak-test`, and needn't have its permissions.
    ForTestAccount,
    /// The service account that runs the test.
    ServiceAccount,
}

/// Access to a namespace.
pub struct Survey<'a> {
    pub client: Client,
    pub namespace: &'a str,
    pub reader: Reader,
    pub limits: Limits,
    /// Image of the containers that a test adds to the pods, if it is known.
    pub image: Option<&'a str>,
}

impl Survey<'_> {
    /// Reads a workload with its Services and its policies, and asks what the cluster would allow in its pods.
    pub async fn read(&self, reference: &WorkloadRef, options: &TestOptions) -> Result<Workload, SurveyError> {
        let mut workload = self.read_with_services(reference, options).await?;
        workload.budgets = self.list(ListParams::default()).await?;
        // Without these permissions, the run shows what stands in its way.
        workload.quotas = self.list_if_allowed(ListParams::default()).await?;
        workload.limit_ranges = self.list_if_allowed(ListParams::default()).await?;
        workload.network_policies = self.list_if_allowed(ListParams::default()).await?;
        if !options.worker_labels.is_empty() {
            workload.controllers.extend(self.read_selectors::<Deployment>().await?);
            workload.controllers.extend(self.read_selectors::<StatefulSet>().await?);
            workload.controllers.extend(self.read_selectors::<DaemonSet>().await?);
        }
        workload.routes = routes::read(&self.client, self.namespace).await?;
        workload.neighbors = self.find_neighbors(&workload).await?;
        let pod = self.find_pod(&workload).await?;
        workload.inspection_obstacle = self.find_obstacle(&workload, pod.as_ref()).await;

        workload.network_mode = self.find_network_mode(&workload, pod.as_ref()).await;
        workload.helper_obstacle = self.find_helper_obstacle().await;
        workload.exclude_sandbox();
        workload.can_read_usage = workload.inspection_obstacle.is_none() || self.can_read_usage().await;
        if let Some(dependency) = &options.replace_dependency {
            let dependency = self.read_workload(dependency).await?;
            workload.dependency =
                Some(Workload { max_targets: self.limits.count_targets(&dependency), ..dependency }.into());
        }
        // A webhook adds the proxy, so the template seldom has it.
        let PodTemplateSpec { metadata, spec } = workload.pods.template.clone();
        let pod = pod.unwrap_or_else(|| Pod { metadata: metadata.unwrap_or_default(), spec, status: None });
        workload.proxy = mesh::proxy(&pod).map(str::to_owned);
        workload.running_spec = pod.spec;
        workload.max_targets = self.limits.count_targets(&workload);
        Ok(workload)
    }

    /// Reads only enough to choose the port for clients.
    pub async fn read_with_services(
        &self,
        reference: &WorkloadRef,
        options: &TestOptions,
    ) -> Result<Workload, SurveyError> {
        let mut workload = self.read_workload(reference).await?;
        workload.set_services(self.list(ListParams::default()).await?);
        workload.select_container(options)?;
        Ok(workload)
    }

    async fn read_workload(&self, reference: &WorkloadRef) -> Result<Workload, SurveyError> {
        let WorkloadRef { kind, name, .. } = reference;
        let pods = match kind {
            _ if !is_name(name) => None,
            WorkloadKind::Deployment => self.read_pods::<Deployment>(name).await?,
            WorkloadKind::StatefulSet => self.read_pods::<StatefulSet>(name).await?,
            WorkloadKind::DaemonSet => self.read_pods::<DaemonSet>(name).await?,
            WorkloadKind::Rollout => self.read_rollout(name).await?,
        };
        let missing = || SurveyError::NotFound { workload: reference.clone(), namespace: self.namespace.into() };
        Ok(Workload::new(*kind, name, self.namespace, pods.ok_or_else(missing)?))
    }

    /// Returns the response of the service to a path, up to one byte more than a limit. The API server passes the request on.
    pub async fn fetch(
        &self,
        workload: &Workload,
        options: &TestOptions,
        path: &str,
        limit: usize,
    ) -> Result<Vec<u8>, String> {
        let url = workload.proxy_url(options, path).map_err(|refusal| refusal.to_string())?;
        // Without the extension, the client applies the limits for objects of Kubernetes.
        let request =
            http::Request::get(url).extension(PROXY_REQUEST).body(Vec::new()).map_err(|error| error.to_string())?;
        let read = async {
            let body = self.client.request_stream(request).await.map_err(describe_response)?;
            let mut bytes = Vec::new();
            Box::pin(body).take(limit as u64 + 1).read_to_end(&mut bytes).await.map_err(|error| error.to_string())?;
            Ok(bytes)
        };
        tokio::time::timeout(FETCH_TIMEOUT, read).await.unwrap_or_else(|_| Err("no response within 30s".into()))
    }

    pub fn api<K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>>(&self) -> Api<K> {
        Api::namespaced(self.client.clone(), self.namespace)
    }

    async fn read_pods<K: Listed + Into<Pods>>(&self, name: &str) -> Result<Option<Pods>, ApiFailure> {
        Ok(self.api::<K>().get_opt(name).await?.map(Into::into))
    }

    async fn read_rollout(&self, name: &str) -> Result<Option<Pods>, SurveyError> {
        let api = fleet::dynamic_api(self.client.clone(), self.namespace, WorkloadKind::Rollout);
        let Some(object) = api.get_opt(name).await.map_err(ApiFailure::from)? else { return Ok(None) };
        let rollout = Rollout::parse(object)?;
        rollout.check_at_rest()?;
        let deployment = match rollout.deployment() {
            Some(name) if is_name(name) => self.api().get_opt(name).await.map_err(ApiFailure::from)?,
            _ => None,
        };
        Ok(Some(rollout.into_pods(deployment)?))
    }

    async fn read_selectors<K: Listed + Into<Pods>>(&self) -> Result<Vec<(Owner, LabelSelector)>, ApiFailure> {
        let all: Vec<K> = self.list_if_allowed(ListParams::default()).await?;
        let owner = |object: &K| Owner { kind: K::kind(&()).into(), name: object.name_any() };
        Ok(all.into_iter().map(|object| (owner(&object), object.into().selector)).collect())
    }

    async fn list<K: Listed>(&self, parameters: ListParams) -> Result<Vec<K>, ApiFailure> {
        list_all(&self.api(), parameters).await
    }

    async fn list_if_allowed<K: Listed>(&self, parameters: ListParams) -> Result<Vec<K>, ApiFailure> {
        self.list(parameters).await.or_else(unless_transient)
    }

    /// Returns one of the pods, if they can be listed.
    async fn find_pod(&self, workload: &Workload) -> Result<Option<Pod>, ApiFailure> {
        let Ok(labels) = selector::parse(&workload.pods.selector) else { return Ok(None) };
        let listed = self.api::<Pod>().list(&ListParams::default().labels_from(&labels).limit(MAX_LISTED)).await;
        let (pods, owner) =
            (listed.map(|it| it.items).or_else(|error| unless_transient(error.into()))?, workload.owner());
        Ok(pods
            .into_iter()
            .filter(|pod| owner.owns(&pod.metadata))
            .min_by_key(|pod| pod.metadata.deletion_timestamp.is_some()))
    }

    async fn find_neighbors(&self, workload: &Workload) -> Result<Vec<Pod>, ApiFailure> {
        let (mut found, owner) = (Vec::new(), workload.owner());
        let is_neighbor = |pod: &Pod| {
            let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
            let has_ended = matches!(phase, Some("Succeeded" | "Failed")) || pod.metadata.deletion_timestamp.is_some();
            !has_ended && !owner.owns(&pod.metadata)
        };
        for labels in workload.service_selectors().into_iter().take(MAX_SELECTORS) {
            let selector = labels.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(",");
            let mut pods: Vec<Pod> = self.list_if_allowed(ListParams::default().labels(&selector)).await?;
            pods.retain(is_neighbor);
            // One pod stands for all with the same labels.
            pods.sort_by(|one, other| one.metadata.labels.cmp(&other.metadata.labels));
            pods.dedup_by(|one, other| one.metadata.labels == other.metadata.labels);
            found.extend(pods.into_iter().take(MAX_NEIGHBORS));
        }
        Ok(found)
    }
}

/// Kind whose objects are in a namespace.
trait Listed: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + Debug + DeserializeOwned {}

impl<K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + Debug + DeserializeOwned> Listed for K {}

async fn list_all<K: Clone + Debug + DeserializeOwned>(
    api: &Api<K>,
    parameters: ListParams,
) -> Result<Vec<K>, ApiFailure> {
    let (mut pages, mut all) = (Pages::new(api, parameters, MAX_OBJECTS), Vec::new());
    while let Some(page) = pages.next().await? {
        all.extend(page);
    }
    Ok(all)
}

/// Treats a list that can't be read as empty. A troubled server must not change the plan, so its errors remain.
fn unless_transient<T: Default>(failure: ApiFailure) -> Result<T, ApiFailure> {
    if failure.class.is_transient() { Err(failure) } else { Ok(T::default()) }
}

fn describe_response(error: kube::Error) -> String {
    let kube::Error::Api(status) = error else { return error.to_string() };
    let fix = if [401, 403, 404].contains(&status.code) { "; if it needs a login, download the document" } else { "" };
    format!("status {}: {}{fix}", status.code, text::cut(status.message.trim(), 200))
}
