//! Access to the cluster of the user.

use std::{fmt::Debug, path::PathBuf, time::Duration};

use futures::{Stream, TryStreamExt};
use k8s_openapi::{NamespaceResourceScope, api::core::v1::Secret};
use kube::{
    Api, Client, Resource, ResourceExt,
    api::{ApiResource, DynamicObject, ListParams, ObjectMeta, Patch, PatchParams},
    config::Kubeconfig,
    runtime::{WatchStreamExt, watcher},
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::{commands::arguments::ClusterOptions, credentials, output::print::warn};
use soak_api::{
    FailureInjection, ObjectStore, RunState, SoakRun, SoakRunSpec, SoakSchedule,
    names::label,
    records::{CycleRecord, RunRef},
    stored,
};
use soak_net::{
    cluster::{
        error::{ApiFailure, classify},
        object::is_path_segment,
        pages::Pages,
    },
    networks::Networks,
};
use soak_plan::run;
use soak_store::{
    ConfigMapStore, ImmutableConfigMap, ObjectStoreClient, RecordPart, StoreError, StoreSettings, StoredRecord,
    TenantClient,
};

/// Maximum duration of a request to an object store.
const STORE_TIMEOUT: Duration = Duration::from_secs(20);

/// Failed access to the cluster.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// The kubeconfig is invalid.
    #[error("failed to load the kubeconfig: {0}")]
    Kubeconfig(#[from] kube::config::KubeconfigError),
    /// There is no kubeconfig, and the command does not run in a pod.
    #[error("failed to find a cluster; set KUBECONFIG or --kubeconfig: {0}")]
    NoCluster(#[from] kube::config::InferConfigError),
    /// A failed request to the API server.
    #[error(transparent)]
    Api(#[from] ApiFailure),
    /// The name is reserved for runs that the schedule creates.
    #[error("name {0} is reserved for a scheduled run; choose a name that doesn't end in a time")]
    ReservedName(String),
    /// The run or the schedule does not exist.
    #[error("{plural}.soak.dev \"{name}\" not found in namespace {namespace}")]
    NotFound {
        /// Plural name of the kind.
        plural: &'static str,
        name: String,
        namespace: String,
    },
    /// The records are on the volume of the operator.
    #[error(
        "the records are in {0} on the operator's volume; mount the volume on this machine and set SOAK_RESULTS_VOLUME_PATH to its directory"
    )]
    NoVolume(String),
    /// Failed access to an object store with the credentials of the environment.
    #[error("{error}; the plugin doesn't read the login of a cloud's own tool: {remedy}")]
    Login {
        error: StoreError,
        /// Way to pass a login to the plugin.
        remedy: &'static str,
    },
    /// Failed access to the records.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl ClusterError {
    /// Returns the error for a failed access to an object store with the credentials of the environment.
    pub(crate) fn with_login_advice(error: StoreError, url: &str) -> Self {
        match (&error, login_remedy(url)) {
            (StoreError::WrongRegion(_), _) | (_, None) => Self::Store(error),
            (_, Some(remedy)) => Self::Login { error, remedy },
        }
    }
}

impl From<kube::Error> for ClusterError {
    fn from(error: kube::Error) -> Self {
        Self::Api(classify(&error))
    }
}

/// Run whose spec can be invalid. Its status then says why, and it must not hide the other runs of a list.
#[derive(Clone, Debug, serde::Deserialize, Resource)]
#[resource(inherit = SoakRun)]
struct StoredRun {
    metadata: ObjectMeta,
    spec: Value,
    status: Option<RunState>,
}

impl From<StoredRun> for SoakRun {
    fn from(StoredRun { metadata, spec, status }: StoredRun) -> Self {
        let spec = stored::parse(spec.clone()).ok().or_else(|| SoakRunSpec::salvage(spec)).unwrap_or_default();
        Self { metadata, spec, status }
    }
}

/// Cluster that is accessed with the permissions of the user.
#[derive(Clone)]
pub struct Cluster {
    client: Client,
    namespace: String,
    /// Whether the user has not chosen the namespace.
    is_default_namespace: bool,
    /// Name of the context, or else the URL of the API server.
    context: String,
}

impl Cluster {
    /// Connects in the same way as kubectl: with the given file, `KUBECONFIG` or `~/.kube/config`.
    pub async fn connect(options: ClusterOptions) -> Result<Self, ClusterError> {
        let config = credentials::read_config(&options).await?;
        let kubeconfig = || options.kubeconfig.as_ref().map_or_else(Kubeconfig::read, Kubeconfig::read_from).ok();
        let context = options.context.clone().or_else(|| kubeconfig()?.current_context).filter(|it| !it.is_empty());
        let is_default_namespace = options.namespace.is_none();
        let namespace = options.namespace.clone().unwrap_or_else(|| config.default_namespace.clone());
        let name = context.clone().unwrap_or_else(|| config.cluster_url.to_string());
        let client = credentials::connect(config, ClusterOptions { context, ..options })?;
        Ok(Self { is_default_namespace, context: name, ..Self::new(client, &namespace) })
    }

    /// Returns a cluster for an existing client.
    pub fn new(client: Client, namespace: &str) -> Self {
        Self { client, namespace: namespace.to_owned(), is_default_namespace: true, context: String::new() }
    }

    /// Returns the cluster with the namespace of a manifest, unless the user has chosen another one.
    pub fn with_namespace_of(&self, manifest: &Value) -> Self {
        let namespace = if self.is_default_namespace { manifest["metadata"]["namespace"].as_str() } else { None };
        Self { namespace: namespace.unwrap_or(&self.namespace).to_owned(), ..self.clone() }
    }

    /// Returns the cluster and the name of a run that is given as NAME or NAMESPACE/NAME.
    pub fn locate<'a>(&self, run: &'a str) -> (Self, &'a str) {
        match run.split_once('/') {
            Some((namespace, name)) => (Self { namespace: namespace.to_owned(), ..self.clone() }, name),
            None => (self.clone(), run),
        }
    }

    /// Returns the client, for objects outside the namespace.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Returns the name of the context, or else the URL of the API server.
    pub fn context(&self) -> &str {
        &self.context
    }

    /// Returns the namespace of the runs.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns the API of a kind in the namespace.
    pub fn api<K>(&self) -> Api<K>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    fn runs(&self) -> Api<StoredRun> {
        self.api()
    }

    /// Returns each version of a run, and `None` after its deletion. The watch continues after an error.
    pub fn watch_run(&self, name: &str) -> impl Stream<Item = watcher::Result<Option<SoakRun>>> + use<> {
        watcher::watch_object(self.runs(), name).default_backoff().map_ok(|run| run.map(Into::into))
    }

    /// Returns the API of runs as the API server returns them. The typed one removes empty lists and unknown fields.
    pub fn raw_runs(&self, all_namespaces: bool) -> Api<DynamicObject> {
        let resource = ApiResource::erase::<SoakRun>(&());
        if all_namespaces { Api::all_with(self.client.clone(), &resource) } else { self.dynamic_api(&resource) }
    }

    /// Returns the API of a kind in the namespace.
    pub fn dynamic_api(&self, resource: &ApiResource) -> Api<DynamicObject> {
        Api::namespaced_with(self.client.clone(), &self.namespace, resource)
    }

    /// Returns the runs that match a label selector.
    pub async fn list_runs(&self, selector: &str) -> Result<Vec<SoakRun>, ClusterError> {
        Ok(list(&self.runs(), selector).await?.into_iter().map(Into::into).collect())
    }

    /// Returns the injections that a run has created.
    pub async fn injections(&self, run_uid: &str) -> Result<Vec<FailureInjection>, ClusterError> {
        list(&self.api(), &format!("{}={run_uid}", label::RUN_UID)).await
    }

    /// Creates a run of a schedule with the permissions of the user. Returns the name of the run.
    pub async fn trigger(&self, found: &SoakSchedule, name: Option<String>) -> Result<String, ClusterError> {
        let name = name.unwrap_or_else(|| format!("{}-manual-{:04x}", found.name_any(), fastrand::u16(..)));
        if found.is_reserved(&name) {
            return Err(ClusterError::ReservedName(name));
        }
        self.create_run(found.run(&name, None)).await
    }

    pub async fn get_schedule(&self, name: &str) -> Result<SoakSchedule, ClusterError> {
        self.api().get_opt(name).await?.ok_or_else(|| self.not_found("soakschedules", name))
    }

    /// Creates a run, and returns its name.
    pub async fn create_run(&self, manifest: Value) -> Result<String, ClusterError> {
        self.create::<SoakRun>(manifest).await
    }

    /// Creates an object, and returns its name.
    pub async fn create<K: Resource<DynamicType = ()>>(&self, manifest: Value) -> Result<String, ClusterError> {
        // By default, the API server drops unknown fields. A run with misspelled criteria would then succeed without them.
        let url =
            format!("{}?fieldValidation=Strict&fieldManager=kubectl-soak", K::url_path(&(), Some(&self.namespace)));
        let request = http::Request::post(url).header(http::header::CONTENT_TYPE, "application/json");
        let request = request.body(manifest.to_string().into_bytes()).map_err(kube::Error::HttpError)?;
        Ok(self.client.request::<DynamicObject>(request).await?.name_any())
    }

    /// Creates or updates an object with a server-side apply, and returns its name. Fields that another client manages cause a conflict.
    pub async fn apply<K: Resource<DynamicType = ()>>(&self, manifest: &Value) -> Result<String, ClusterError> {
        let name = manifest["metadata"]["name"].as_str().unwrap_or_default();
        let parameters = PatchParams::apply("kubectl-soak").validation_strict();
        let request = kube::core::Request::new(K::url_path(&(), Some(&self.namespace)));
        let request = request.patch(name, &parameters, &Patch::Apply(manifest)).map_err(kube::Error::BuildRequest)?;
        Ok(self.client.request::<DynamicObject>(request).await?.name_any())
    }

    pub fn not_found(&self, plural: &'static str, name: &str) -> ClusterError {
        ClusterError::NotFound { plural, name: name.to_owned(), namespace: self.namespace.clone() }
    }

    /// Returns a run as the API server stores it.
    pub async fn get_run(&self, name: &str) -> Result<SoakRun, ClusterError> {
        self.runs().get_opt(name).await?.map(Into::into).ok_or_else(|| self.not_found("soakruns", name))
    }

    /// Sets fields of a run's spec.
    pub async fn change_run(&self, name: &str, spec: Value) -> Result<(), ClusterError> {
        let patch = Patch::Merge(json!({"spec": spec}));
        match self.runs().patch_metadata(name, &PatchParams::default(), &patch).await {
            Ok(_) => Ok(()),
            Err(kube::Error::Api(status)) if status.code == 404 => Err(self.not_found("soakruns", name)),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns a run, its reference and the records that are stored under its UID.
    pub async fn read_run(&self, name: &str) -> Result<(SoakRun, RunRef, Vec<StoredRecord>), ClusterError> {
        let run = self.resolve_run(self.get_run(name).await?).await?;
        let run_ref = RunRef { attempt: 0, ..self.run_ref(&run) };
        let mut records = ConfigMapStore::new(self.client.clone()).read(&run_ref).await?;
        if let Some(spec) = &run.spec.results.object_store {
            let stored = self.read_store(spec, async |store| store.read(&run_ref).await).await?;
            records = merge_records(run.status.as_ref(), records, stored);
        }
        Ok((run, run_ref, records))
    }

    /// Returns the record of one section of the latest run attempt, or `None` if it does not exist.
    pub async fn read_section(&self, run: &SoakRun, part: RecordPart) -> Result<Option<CycleRecord>, ClusterError> {
        let run_ref = self.run_ref(run);
        if let Some(spec) = &self.resolve_run(run.clone()).await?.spec.results.object_store
            && let Some(record) =
                self.read_store(spec, async |store| store.section_record(&run_ref, part).await).await?
        {
            return Ok(Some(record));
        }
        let stored = ConfigMapStore::new(self.client.clone()).get(&run_ref, part).await?;
        Ok(stored.filter(|stored| stored.is_intact).and_then(|stored| stored.cycle().ok()))
    }

    /// Returns an artifact of a run attempt with at most `limit` bytes, or `None` if it does not exist.
    pub async fn read_artifact(&self, run: &RunRef, path: &str, limit: u64) -> Result<Option<Vec<u8>>, ClusterError> {
        let resolved = self.resolve_run(self.get_run(&run.name).await?).await?;
        let Some(spec) = &resolved.spec.results.object_store else { return Ok(None) };
        Ok(self.read_store(spec, async |store| store.read_artifact(run, path, limit).await).await?.map(Vec::from))
    }

    /// Returns the reference to the latest attempt of a run.
    pub fn run_ref(&self, run: &SoakRun) -> RunRef {
        let attempt = run.status.as_ref().map_or(0, |status| status.attempt);
        RunRef { name: run.name_any(), namespace: self.namespace.clone(), uid: run.uid().unwrap_or_default(), attempt }
    }

    /// Returns the run with the spec that its template resolved to. The template may name the object store and the phases.
    ///
    /// Tenants can write the ConfigMap of that spec, but not the run's status. The spec counts only if the status has its digest.
    pub async fn resolve_run(&self, mut run: SoakRun) -> Result<SoakRun, ClusterError> {
        if run.spec.needs_resolution()
            && let Some(status) = &run.status
        {
            let run_ref = self.run_ref(&run);
            let found = ImmutableConfigMap::resolved_spec(&run_ref).get(self.client.clone()).await?;
            if let Some(found) = found
                && let Ok(spec) = serde_json::from_str(&found.text)
                && status.has_spec(&found.text, &run::digest(&spec))
            {
                run.spec = spec;
            }
        }
        Ok(run)
    }

    /// Reads from the object store of a run, with the credentials of its Secret. If the user may not read the Secret, the credentials
    /// come from the environment.
    pub(crate) async fn read_store<T>(
        &self,
        spec: &ObjectStore,
        read: impl AsyncFnOnce(ObjectStoreClient) -> Result<T, StoreError>,
    ) -> Result<T, ClusterError> {
        let mut secret = None;
        if let Some(name) = &spec.secret_name {
            // Other names would let the author of the run choose a URL that is requested with the permissions of the user.
            if !is_path_segment(name) {
                return Err(StoreError::Permanent(
                    "spec.results.objectStore.secretName: must be the name of a Secret".into(),
                )
                .into());
            }
            let secrets: Api<Secret> = Api::namespaced(self.client.clone(), &self.namespace);
            match secrets.get(name).await {
                Ok(found) => {
                    let data = found.data.unwrap_or_default().into_iter();
                    secret =
                        Some(data.filter_map(|(key, value)| Some((key, String::from_utf8(value.0).ok()?))).collect());
                }
                Err(kube::Error::Api(status)) if [403, 404].contains(&status.code) => {
                    let failure = classify(&kube::Error::Api(status));
                    warn(format_args!(
                        "warning: using credentials from the environment, because Secret {name} can't be read: {failure}"
                    ));
                }
                Err(error) => return Err(error.into()),
            }
        }
        let volume = volume_path();
        if volume.is_none() && spec.url.starts_with("file:") {
            return Err(ClusterError::NoVolume(spec.url.clone()));
        }
        let settings = StoreSettings {
            volume_path: volume,
            allowed_urls: vec![spec.url.clone()],
            tenant_client: Some(store_client()?),
        };
        let mut spec = spec.clone();
        if spec.secret_name.is_some() && secret.is_none() {
            // The author of the run must not choose the server that receives the credentials of the user.
            (spec.endpoint, spec.region) = (None, None);
        }
        let result = async { read(soak_store::connect(&spec, secret.as_ref(), &settings)?).await }.await;
        result.map_err(
            |error| if secret.is_some() { error.into() } else { ClusterError::with_login_advice(error, &spec.url) },
        )
    }
}

/// Returns how users pass their login to the plugin for the cloud of an object store.
fn login_remedy(url: &str) -> Option<&'static str> {
    match url.split_once("://")?.0 {
        "s3" => Some("run `eval \"$(aws configure export-credentials --format env)\"`"),
        "az" => Some("after `az login`, set AZURE_USE_AZURE_CLI=true"),
        "gs" => Some(
            "run `gcloud auth application-default login`, or set GOOGLE_APPLICATION_CREDENTIALS to the key of a service account",
        ),
        _ => None,
    }
}

/// Returns the objects that match a label selector.
pub async fn list<K: Clone + DeserializeOwned + Debug>(api: &Api<K>, selector: &str) -> Result<Vec<K>, ClusterError> {
    let mut pages = Pages::new(api, ListParams::default().labels(selector), usize::MAX);
    let mut found = Vec::new();
    while let Some(page) = pages.next().await? {
        found.extend(page);
    }
    Ok(found)
}

/// Returns the client for object stores. Tenants choose the store, so it can't be at a denied address, such as that of the metadata service of
/// a cloud. It can be on this machine, for example with `kubectl port-forward`.
fn store_client() -> Result<TenantClient, StoreError> {
    let this_machine = ["127.0.0.0/8", "::1/128"].iter().filter_map(|network| network.parse().ok()).collect();
    let networks = Networks::new(this_machine, Vec::new());
    let client = reqwest::Client::builder()
        .timeout(STORE_TIMEOUT)
        .dns_resolver(networks.clone())
        .redirect(reqwest::redirect::Policy::none())
        .build()
        .map_err(|error| StoreError::Permanent(format!("failed to create the HTTP client: {error}")))?;
    Ok(TenantClient { client, networks })
}

/// Returns the directory with the contents of `file:` URLs, from the same variable as the operator.
pub(crate) fn volume_path() -> Option<PathBuf> {
    std::env::var_os("SOAK_RESULTS_VOLUME_PATH").map(PathBuf::from)
}

/// Adds the records that wait in ConfigMaps for their upload to those in the object store. Tenants can write ConfigMaps, so the status of
/// the run must have their digest.
fn merge_records(
    status: Option<&RunState>,
    config_maps: Vec<StoredRecord>,
    mut stored: Vec<StoredRecord>,
) -> Vec<StoredRecord> {
    for record in config_maps {
        let is_same = |other: &StoredRecord| (other.attempt, other.part) == (record.attempt, record.part);
        let is_pending = status.is_some_and(|status| {
            let mut waiting = status.records.pending_upload.iter();
            status.attempt == record.attempt
                && record.is_intact
                && waiting.any(|waiting| waiting.digest == record.digest)
        });
        if is_pending {
            stored.retain(|other| !is_same(other));
            stored.push(record);
        }
    }
    stored.sort_by_key(|record| (record.attempt, record.part));
    stored
}

#[cfg(test)]
mod tests {
    use http::{Request, Response};
    use kube::client::Body;

    use super::*;
    use soak_api::checkpoint::{PendingRecord, RunState};

    #[test]
    fn forged_config_map_does_not_hide_record_with_namespace_of_store() {
        let record = |digest: &str| StoredRecord {
            name: "a".into(),
            attempt: 1,
            part: RecordPart::Cycle(1),
            outcome: String::new(),
            digest: digest.into(),
            is_intact: true,
            text: String::new(),
        };
        let mut status = RunState { attempt: 1, ..RunState::default() };
        assert_eq!(merge_records(Some(&status), vec![record("forged")], vec![record("stored")]), [record("stored")]);
        let later = StoredRecord { attempt: 2, ..record("forged") };
        assert_eq!(merge_records(Some(&status), vec![later], vec![record("stored")]), [record("stored")]);
        // An upload without a response can have stored another text.
        status.records.pending_upload = vec![PendingRecord { digest: "counted".into(), ..PendingRecord::default() }];
        assert_eq!(merge_records(Some(&status), vec![record("counted")], vec![record("stored")]), [record("counted")]);
    }

    /// A tenant chooses the store, and the plugin can run on a machine with a cloud identity.
    #[tokio::test]
    async fn store_at_denied_address_is_not_connected() {
        soak_tls::install_provider();
        let keys = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].map(|key| (key, "eA=="));
        let secret = json!({"metadata": {"name": "s"}, "data": std::collections::BTreeMap::from(keys)}).to_string();
        let service = tower::service_fn(move |_: Request<Body>| {
            std::future::ready(Ok::<_, tower::BoxError>(Response::new(Body::from(secret.clone().into_bytes()))))
        });
        let cluster = Cluster::new(Client::new(service, "team"), "team");
        let spec = json!({"url": "s3://soak", "endpoint": "http://169.254.169.254", "secretName": "s"});
        let read = async |store: ObjectStoreClient| store.read(&RunRef::default()).await;
        let error = cluster.read_store(&serde_json::from_value(spec).unwrap(), read).await.unwrap_err().to_string();
        assert!(error.contains("denied network"), "{error}");
    }

    #[tokio::test]
    async fn run_with_template_is_read_with_its_resolved_spec() {
        let run_ref = RunRef { name: "nightly".into(), namespace: "team".into(), uid: "u".into(), attempt: 2 };
        let spec = json!({
            "serviceAccountName": "soak", "results": {"objectStore": {"url": "s3://results/nightly"}},
            "phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}],
        });
        let digest = run::digest(&serde_json::from_value(spec.clone()).unwrap());
        let stored = ImmutableConfigMap::resolved_spec(&run_ref)
            .manifest(spec.to_string(), soak_api::records::digest(&spec.to_string()));
        let path = format!("/api/v1/namespaces/team/configmaps/{}", ImmutableConfigMap::resolved_spec(&run_ref).name);
        let service = tower::service_fn(move |request: Request<Body>| {
            assert_eq!(request.uri().path(), path);
            let body = Body::from(serde_json::to_vec(&stored).unwrap());
            std::future::ready(Ok::<_, tower::BoxError>(Response::new(body)))
        });
        let cluster = Cluster::new(Client::new(service, "team"), "team");
        let run = serde_json::from_value(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "nightly", "uid": "u"},
            "spec": {"serviceAccountName": "soak", "templateRef": {"name": "t"}},
            "status": RunState { attempt: 2, spec_digest: digest, ..RunState::default() },
        }))
        .unwrap();
        let run = cluster.resolve_run(run).await.unwrap();
        assert_eq!(run.spec.results.object_store.map(|store| store.url).as_deref(), Some("s3://results/nightly"));
        assert_eq!(run.spec.phases.len(), 1, "`kubectl soak reproduce` looks for steps there");
    }
}
