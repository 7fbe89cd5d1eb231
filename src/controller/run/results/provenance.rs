//! Provenance of a run, which is stored before the first step, and snapshots of selected objects.

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroUsize,
};

use chrono::SubsecRound;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{
    Api, ResourceExt,
    api::{DynamicObject, ListParams},
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::controller::run::{
    context::{self, RunContext, TaskContext, run_identity},
    redaction,
    results::definitions::Definition,
};
use lru::LruCache;
use parking_lot::Mutex;
use soak_api::{
    SoakRun, SoakRunSpec,
    names::{GROUP, label},
    records::{CrdVersion, ObjectState, Provenance, RunRef, Snapshot, SnapshotTrigger},
    spec::{evidence::SnapshotSelection, monitor::ResourceMonitor, selector},
    stored,
};
use soak_expr::render_json;
use soak_limits::clock;
use soak_net::cluster::{kinds::group_version_kind, object::is_path_segment, pages::Pages};
use soak_plan::run;
use soak_store::{ImmutableConfigMap, StoreError};

/// Maximum number of objects for one selector of a snapshot.
const MAX_OBJECTS: usize = 50;
/// Maximum size of a snapshot, in bytes.
const MAX_SNAPSHOT: usize = 65_536;
/// Maximum size of a complete object status in a snapshot, in bytes. Only the phase and the conditions of a larger
/// status are stored.
const MAX_STATUS: usize = 2_048;
/// Maximum size of a spec in the provenance, in bytes.
const MAX_SPEC: usize = 65_536;
/// Maximum number of custom kinds whose version is stored.
const MAX_CRDS: usize = 16;
/// Maximum length of an annotation, in bytes.
const MAX_ANNOTATION: usize = 512;
/// Key of the data in the ConfigMap.
const KEY: &str = "start.json";

/// Annotations that can contain a commit, in descending order of priority.
const COMMIT_ANNOTATIONS: [&str; 4] = [
    label::GIT_COMMIT,
    "argocd.argoproj.io/commit",
    "app.kubernetes.io/commit",
    "kustomize.toolkit.fluxcd.io/revision",
];
/// Annotations and labels of GitOps tools that name the source of an object.
const ORIGIN_LABELS: [&str; 5] = [
    "argocd.argoproj.io/tracking-id",
    "argocd.argoproj.io/instance",
    "kustomize.toolkit.fluxcd.io/name",
    "kustomize.toolkit.fluxcd.io/namespace",
    "helm.toolkit.fluxcd.io/name",
];
/// Annotations and labels of a CRD that contain a version.
const VERSION_LABELS: [&str; 3] =
    ["app.kubernetes.io/version", "helm.sh/chart", "controller-gen.kubebuilder.io/version"];

/// Data that is stored before the first step.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RunStart {
    /// Provenance of the run.
    pub manifest: Provenance,
    /// Snapshot of the selected objects.
    pub snapshot: Option<Snapshot>,
}

/// Short provenance records that [`store_start`] has stored recently. A short run then needs no request to read its provenance.
pub struct RecentStarts(Mutex<LruCache<(String, u32), String>>);

impl RecentStarts {
    /// Maximum length of a text, in bytes.
    const MAX_TEXT: usize = 4_096;
}

impl Default for RecentStarts {
    fn default() -> Self {
        Self(Mutex::new(LruCache::new(NonZeroUsize::new(1_024).expect("not zero"))))
    }
}

/// Stores the provenance and the first snapshot. Does nothing if they are already stored.
///
/// # Errors
///
/// Returns an error if the data can't be stored, or if it is already stored for a different spec.
pub async fn store_start(task_ctx: &TaskContext) -> Result<(), StoreError> {
    let start = RunStart {
        manifest: provenance(task_ctx).await?,
        snapshot: take_snapshot(task_ctx, SnapshotTrigger::Start).await,
    };
    let text = serde_json::to_string(&start).map_err(|error| StoreError::Permanent(error.to_string()))?;
    let run = run_ref(task_ctx);
    let (config_map, digest) = (start_config_map(&run), soak_api::records::digest(&text));
    let stored = config_map.create(task_ctx.ctx.controller.client.clone(), &config_map.manifest(text, digest)).await?;
    let existing = stored::parse_run_start::<RunStart>(&stored.text).unwrap_or_default();
    if existing.manifest.spec_digest == task_ctx.plan.digest {
        if stored.text.len() <= RecentStarts::MAX_TEXT {
            task_ctx.ctx.recent_starts.0.lock().put((run.uid.clone(), run.attempt), stored.text);
        }
        return Ok(());
    }
    Err(StoreError::Permanent(
        "it already exists for a different spec; change rerunToken to start a new run attempt".into(),
    ))
}

/// Returns the stored data, or `None` if it was deleted or changed.
pub async fn load_start(task_ctx: &TaskContext) -> Option<RunStart> {
    let run = run_ref(task_ctx);
    if let Some(text) = task_ctx.ctx.recent_starts.0.lock().pop(&(run.uid.clone(), run.attempt)) {
        return stored::parse_run_start::<RunStart>(&text);
    }
    let found = start_config_map(&run).get(task_ctx.ctx.controller.client.clone()).await.ok()??;
    stored::parse_run_start::<RunStart>(&found.text)
}

/// Returns the spec with which a run attempt has started, or `None` if no spec with this digest is stored.
///
/// # Errors
///
/// Returns an error if the spec can't be read.
pub async fn load_spec(ctx: &RunContext, run: &RunRef, digest: &str) -> Result<Option<SoakRunSpec>, StoreError> {
    let found = match start_config_map(run).get(ctx.controller.client.clone()).await {
        // Another client has replaced the ConfigMap.
        Err(StoreError::NameConflict(_)) => None,
        found => found?,
    };
    let start = found.and_then(|found| stored::parse_run_start::<RunStart>(&found.text));
    let spec = start.and_then(|start| serde_json::from_value(start.manifest.spec?).ok());
    // Users can write the ConfigMap, but not the digest in the status.
    Ok(spec.filter(|spec| run::digest(spec) == digest))
}

fn start_config_map(run: &RunRef) -> ImmutableConfigMap<'_> {
    ImmutableConfigMap::new(run, "start", KEY, "the provenance of the run")
}

fn run_ref(task_ctx: &TaskContext) -> RunRef {
    context::run_ref(&task_ctx.run, attempt(task_ctx))
}

fn attempt(task_ctx: &TaskContext) -> u32 {
    task_ctx.run.status.as_ref().map_or(0, |status| status.attempt)
}

async fn provenance(task_ctx: &TaskContext) -> Result<Provenance, StoreError> {
    let TaskContext { ctx, plan, run, .. } = task_ctx;
    // The cache contains neither annotations nor managed fields.
    let runs: Api<SoakRun> = Api::namespaced(ctx.controller.client.clone(), &run.namespace().unwrap_or_default());
    let metadata = runs.get_metadata(&run.name_any()).await;
    let metadata =
        metadata.map_err(|error| StoreError::Transient(format!("failed to read the run: {error}")))?.metadata;
    let spec = serde_json::to_value(&run.spec).unwrap_or_default();
    let labels: BTreeMap<String, String> = metadata
        .annotations
        .iter()
        .flatten()
        .chain(metadata.labels.iter().flatten())
        .filter(|(name, _)| COMMIT_ANNOTATIONS.contains(&name.as_str()) || ORIGIN_LABELS.contains(&name.as_str()))
        .map(|(name, value)| (name.clone(), truncate(value)))
        .collect();
    Ok(Provenance {
        requested_by: requested_by(&metadata),
        commit: COMMIT_ANNOTATIONS.iter().find_map(|name| labels.get(*name).cloned()),
        annotations: labels,
        spec_digest: plan.digest.clone(),
        crds: crd_versions(task_ctx, &spec).await,
        spec: (spec.to_string().len() <= MAX_SPEC).then_some(spec),
        template: run.spec.template_ref.as_ref().map(|template| template.name.clone()),
        operator_version: env!("CARGO_PKG_VERSION").into(),
        kubernetes_version: ctx.kubernetes_version.lock().clone(),
        written_at: clock::now().trunc_subsecs(3),
    })
}

fn truncate(text: &str) -> String {
    soak_api::text::head(text, MAX_ANNOTATION).to_owned()
}

/// Returns the user from the annotation, or the field manager that last changed the spec.
fn requested_by(metadata: &ObjectMeta) -> String {
    if let Some(by) = metadata.annotations.as_ref().and_then(|all| all.get(label::REQUESTED_BY)) {
        return truncate(by);
    }
    let of_spec = |entry: &&k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry| {
        entry.subresource.is_none() && entry.fields_v1.as_ref().is_some_and(|fields| fields.0.get("f:spec").is_some())
    };
    let entry =
        metadata.managed_fields.iter().flatten().filter(of_spec).max_by_key(|entry| entry.time.as_ref().map(|at| at.0));
    entry.and_then(|entry| entry.manager.clone()).map_or_else(|| "unknown".into(), |manager| truncate(&manager))
}

/// Returns the versions of the custom kinds that a spec names.
async fn crd_versions(task_ctx: &TaskContext, spec: &Value) -> Vec<CrdVersion> {
    let mut named = BTreeSet::from([(format!("{GROUP}/v1alpha1"), "SoakRun".to_owned())]);
    collect_kinds(spec, &mut named);
    let custom = |version: &str| {
        version.split_once('/').is_some_and(|(group, _)| group.contains('.') && !group.ends_with(".k8s.io"))
    };
    let ctx = &task_ctx.ctx;
    let own = ctx.controller.clusters.operator_cluster();
    let account = run_identity(&task_ctx.run).account();
    let Ok(client) = own.clients.client(&account) else { return Vec::new() };
    let mut found = Vec::new();
    for (version, kind) in named.into_iter().filter(|(version, _)| custom(version)).take(MAX_CRDS) {
        let Ok(kind) = own.kinds.get(&client, &group_version_kind(&version, &kind)).await else {
            continue;
        };
        let name = kind.plural_and_group();
        let Some(Definition { metadata, served }) =
            ctx.definitions.get(&ctx.controller.client, &account.namespace, &name).await
        else {
            continue;
        };
        let labels = metadata.labels.iter().chain(metadata.annotations.iter()).flatten();
        let labels = labels.filter(|(name, _)| VERSION_LABELS.contains(&name.as_str()));
        found.push(CrdVersion {
            name,
            version_labels: labels.map(|(name, value)| (name.clone(), truncate(value))).collect(),
            generation: metadata.generation.unwrap_or(0),
            served,
        });
    }
    found
}

/// Collects all pairs of `apiVersion` and `kind` in a JSON value, except those with expressions.
fn collect_kinds(value: &Value, found: &mut BTreeSet<(String, String)>) {
    match value {
        Value::Object(fields) => {
            let text = |name: &str| fields.get(name).and_then(Value::as_str).filter(|text| !text.contains("${"));
            if let (Some(version), Some(kind)) = (text("apiVersion"), text("kind")) {
                found.insert((version.to_owned(), kind.to_owned()));
            }
            fields.values().for_each(|field| collect_kinds(field, found));
        }
        Value::Array(items) => items.iter().for_each(|item| collect_kinds(item, found)),
        _ => {}
    }
}

/// Returns a snapshot of the selected objects, read with the service account of the run. Returns `None` if the spec
/// selects no objects.
pub async fn take_snapshot(task_ctx: &TaskContext, trigger: SnapshotTrigger) -> Option<Snapshot> {
    let selectors = &task_ctx.run.spec.snapshots;
    if selectors.is_empty() {
        return None;
    }
    let redactor = redaction::load(&task_ctx.ctx, &task_ctx.run).await;
    let mut snapshot = Snapshot { trigger, at: clock::now().trunc_subsecs(3), ..Snapshot::default() };
    let mut size = 0;
    for selection in selectors {
        match selected_objects(task_ctx, selection).await {
            Err(problem) => snapshot.problems.push(truncate(&format!("{}: {problem}", selection.objects.kind))),
            Ok((states, all)) => {
                snapshot.truncated |= !all;
                for mut state in states {
                    state.status.iter_mut().for_each(|status| redactor.redact_json(status));
                    size += serde_json::to_string(&state).map_or(0, |text| text.len());
                    if size > MAX_SNAPSHOT {
                        snapshot.truncated = true;
                        break;
                    }
                    snapshot.objects.push(state);
                }
            }
        }
    }
    Some(snapshot)
}

/// Returns the states of the selected objects, and whether the list is complete.
async fn selected_objects(
    task_ctx: &TaskContext,
    SnapshotSelection { cluster, objects: selection }: &SnapshotSelection,
) -> Result<(Vec<ObjectState>, bool), String> {
    let TaskContext { ctx, plan, run, .. } = task_ctx;
    let scope = soak_engine::monitor::scope(plan, run, attempt(task_ctx));
    let rendered = render_json(&json!(selection), &scope).map_err(|error| error.to_string())?;
    soak_limits::memory::reserve_for_request(&rendered).map_err(|error| error.to_string())?;
    let it: ResourceMonitor = serde_json::from_value(rendered).map_err(|error| error.to_string())?;
    check_names(&it)?;
    let identity = run_identity(run);
    let roles = run.status.as_ref().map(|status| &status.roles);
    let cluster_name = cluster.as_ref().map(|name| roles.and_then(|roles| roles.get(name)).unwrap_or(name));
    let clusters = ctx.caches.get(&identity.uid).connections.clusters(&ctx.controller.clusters);
    let cluster = clusters.get(cluster_name.map_or("", String::as_str)).map_err(|failure| failure.message)?;
    let describe = |object: &DynamicObject| {
        let state = object_state(selection, object);
        ObjectState {
            name: cluster_name.map_or_else(|| state.name.clone(), |it| format!("{it}/{}", state.name)),
            ..state
        }
    };
    let client = cluster.clients.client(&identity.account()).map_err(|error| error.to_string())?;
    let kind = cluster.kinds.get(&client, &group_version_kind(&it.api_version, &it.kind)).await;
    let kind = kind.map_err(|failure| failure.message)?;
    let namespace = it.namespace.filter(|namespace| !namespace.is_empty()).unwrap_or(identity.namespace);
    let api = kind.api(client, &namespace);
    if let Some(name) = it.name.filter(|name| !name.is_empty()) {
        let found = api.get_opt(&name).await.map_err(|error| error.to_string())?;
        return Ok((found.iter().map(describe).collect(), true));
    }
    let selector = selector::parse(&it.selector)?;
    let mut pages = Pages::new(&api, ListParams::default().labels_from(&selector), MAX_OBJECTS);
    let mut states = Vec::new();
    while let Some(page) = pages.next().await.map_err(|error| error.to_string())? {
        states.extend(page.iter().map(describe));
    }
    Ok((states, !pages.has_more()))
}

/// Checks the names that become parts of a URL.
fn check_names(selection: &ResourceMonitor) -> Result<(), String> {
    let names = selection.name.iter().chain(&selection.namespace);
    match names.filter(|name| !name.is_empty()).find(|name| !is_path_segment(name)) {
        Some(name) => Err(format!("`{name}` is not a valid name")),
        None => Ok(()),
    }
}

fn object_state(selection: &ResourceMonitor, object: &DynamicObject) -> ObjectState {
    let metadata = &object.metadata;
    let status = object.data.get("status").filter(|status| status.as_object().is_some_and(|it| !it.is_empty()));
    let status = status.map(|status| {
        if status.to_string().len() <= MAX_STATUS {
            return status.clone();
        }
        let text = |value: &Value| value.as_str().map(truncate);
        let conditions =
            status["conditions"].as_array().into_iter().flatten().take(16).map(
                |it| json!({"type": text(&it["type"]), "status": text(&it["status"]), "reason": text(&it["reason"])}),
            );
        json!({"phase": text(&status["phase"]), "conditions": conditions.collect::<Vec<_>>()})
    });
    ObjectState {
        kind: format!("{} {}", selection.api_version, selection.kind),
        namespace: metadata.namespace.clone().unwrap_or_default(),
        name: metadata.name.clone().unwrap_or_default(),
        uid: metadata.uid.clone().unwrap_or_default(),
        resource_version: metadata.resource_version.clone().unwrap_or_default(),
        generation: metadata.generation,
        deleting: metadata.deletion_timestamp.is_some(),
        images: ["/spec/containers", "/spec/template/spec/containers"]
            .iter()
            .filter_map(|path| object.data.pointer(path)?.as_array())
            .flatten()
            .filter_map(|container| container["image"].as_str())
            .take(16)
            .map(truncate)
            .collect(),
        variables: object
            .data
            .pointer("/spec/template/spec/containers")
            .and_then(Value::as_array)
            .map(|it| variables(it)),
        status,
    }
}

/// Returns the environment variables of containers. A value can be a password, and 16 bits of its digest don't reveal it.
fn variables(containers: &[Value]) -> BTreeMap<String, String> {
    const MAX_VARIABLES: usize = 32;
    let digest = |value: &Value| soak_api::text::tail(&soak_api::records::digest(&value.to_string()), 4).to_owned();
    let mut all: Vec<(String, &Value)> = Vec::new();
    for container in containers {
        let name = |variable: &str| truncate(&format!("{}/{variable}", container["name"].as_str().unwrap_or_default()));
        let variables = container["env"].as_array().into_iter().flatten();
        all.extend(variables.map(|variable| (name(variable["name"].as_str().unwrap_or_default()), variable)));
        all.extend(container.get("envFrom").map(|sources| (name("envFrom"), sources)));
    }
    all.sort_by(|one, other| one.0.cmp(&other.0));
    let others = all.split_off(all.len().min(MAX_VARIABLES));
    let others = (!others.is_empty()).then(|| ("others".to_owned(), digest(&json!(others))));
    all.into_iter().map(|(name, value)| (name, digest(value))).chain(others).collect()
}

#[cfg(test)]
mod tests {
    use crate::controller::run::template;
    use futures::{StreamExt, stream};

    use super::*;
    use crate::controller::{run::cache::RunCache, test_operator};
    use soak_api::{RunState, checkpoint::RunPhase};

    #[test]
    fn changed_variable_has_other_digest_and_no_value() {
        let of = |value: &str| variables(&[json!({"name": "web", "env": [{"name": "POOL", "value": value}]})]);
        assert!(of("10") != of("20") && of("10") == of("10") && of("a long password")["web/POOL"].len() == 4);
    }

    #[test]
    fn snapshot_contains_object_state_without_secret_data() {
        let selection =
            ResourceMonitor { api_version: "v1".into(), kind: "Secret".into(), ..ResourceMonitor::default() };
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s", "uid": "u", "resourceVersion": "7"},
            "data": {"password": "aHVudGVyMg=="}, "status": {"phase": "x", "long": "y".repeat(MAX_STATUS)}});
        let state = object_state(&selection, &serde_json::from_value(secret).unwrap());
        let text = serde_json::to_string(&state).unwrap();
        assert!(!text.contains("aHVudGVyMg") && text.len() < 400, "{text}");
        assert_eq!((state.resource_version.as_str(), state.status.unwrap()["phase"].clone()), ("7", json!("x")));
    }

    #[test]
    fn selection_can_not_change_url() {
        let pod = |name: &str, namespace: &str| ResourceMonitor {
            name: Some(name.into()),
            namespace: Some(namespace.into()),
            ..ResourceMonitor::default()
        };
        assert_eq!(check_names(&pod("web", "")), Ok(()));
        assert!(check_names(&pod("noisy/log?follow=true&watch=true", "")).is_err());
        assert!(check_names(&pod("web", "team/pods/noisy/log?watch=true")).is_err());
    }

    #[test]
    fn requester_is_annotation_or_last_manager_of_spec() {
        let metadata = |annotations: Value| -> ObjectMeta {
            serde_json::from_value(json!({"annotations": annotations, "managedFields": [
                {"manager": "soak-operator", "operation": "Update", "time": "2026-01-01T00:00:09Z", "fieldsV1": {"f:metadata": {}}},
                {"manager": "argocd-controller", "operation": "Apply", "time": "2026-01-01T00:00:01Z", "fieldsV1": {"f:spec": {}}},
            ]}))
            .unwrap()
        };
        assert_eq!(requested_by(&metadata(json!({}))), "argocd-controller");
        assert_eq!(requested_by(&metadata(json!({"soak.dev/requested-by": "ana"}))), "ana");
    }

    #[test]
    fn kinds_are_found_at_each_depth() {
        let mut found = BTreeSet::new();
        collect_kinds(
            &json!({"a": [{"apiVersion": "x.io/v1", "kind": "K"}, {"apiVersion": "${params.v}", "kind": "L"}]}),
            &mut found,
        );
        assert_eq!(found.into_iter().collect::<Vec<_>>(), [("x.io/v1".to_owned(), "K".to_owned())]);
    }

    /// Returns a run whose active attempt has started with `started`, and whose spec is now `current`.
    fn changed_run(started: &SoakRunSpec, current: SoakRunSpec) -> SoakRun {
        let mut run = SoakRun::new("r", current);
        (run.metadata.namespace, run.metadata.uid) = (Some("n".into()), Some("u".into()));
        run.metadata.generation = Some(2);
        let at = Some(clock::now());
        let (phase, spec_digest) = (RunPhase::Running, run::digest(started));
        let status = RunState { attempt: 1, phase, spec_digest, queued_at: at, started_at: at, ..RunState::default() };
        run.status = Some(status);
        run
    }

    #[tokio::test]
    async fn changed_run_continues_with_spec_of_its_attempt() {
        let spec = |account: &str, cycles: u32| SoakRunSpec {
            service_account_name: account.into(),
            cycles: Some(cycles),
            ..SoakRunSpec::default()
        };
        let (old, new) = (spec("old", 1), SoakRunSpec { abort: true, ..spec("new", 2) });
        for (is_authentic, expected) in [(true, Some("old")), (false, None)] {
            let stored = if is_authentic { old.clone() } else { spec("forged", 1) };
            let start = RunStart {
                manifest: Provenance { spec: Some(json!(stored)), ..Provenance::default() },
                ..RunStart::default()
            };
            let text = serde_json::to_string(&start).unwrap();
            let reference = RunRef { name: "r".into(), namespace: "n".into(), uid: "u".into(), attempt: 1 };
            let digest = soak_api::records::digest(&text);
            let config_map = json!(start_config_map(&reference).manifest(text, digest)).to_string();
            let operator = test_operator::start(move |request| {
                let found = request.uri().path().contains("/configmaps/").then(|| config_map.clone());
                async { found.map_or_else(|| stream::pending().boxed(), |found| stream::iter([found]).boxed()) }
            });
            let (ctx, cache) = (operator.await.ctx, RunCache::default());
            let restored = template::restore_spec(&ctx, &changed_run(&old, new.clone()), &cache).await;
            let restored = restored.ok().unwrap();
            let spec = restored.as_ref().map(|run| &run.spec);
            assert_eq!(spec.map(|spec| spec.service_account_name.as_str()), expected);
            assert!(spec.is_none_or(|spec| spec.abort), "users can abort the active attempt");
            let unchanged = template::restore_spec(&ctx, &changed_run(&new, new.clone()), &cache).await;
            assert!(matches!(unchanged, Ok(None)));
        }
    }

    #[test]
    fn long_phase_and_conditions_are_truncated() {
        let long = "a".repeat(100_000);
        let object =
            json!({"metadata": {}, "status": {"phase": long, "conditions": [{"type": long, "status": [long]}]}});
        let state = object_state(&ResourceMonitor::default(), &serde_json::from_value(object).unwrap());
        assert!(json!(state.status).to_string().len() < MAX_STATUS);
    }
}
