//! Runs that refer to a template or have a test. The spec is resolved once for each run attempt and stored in an
//! [`ImmutableConfigMap`](soak_store::ImmutableConfigMap), so that later changes of the template don't affect
//! the run.

use std::{collections::BTreeSet, sync::Arc};

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, Resource, ResourceExt,
    api::{DeleteParams, Patch, PatchParams},
};
use serde_json::json;
use tracing::warn;

use super::test;
use crate::controller::run::{
    cache::RunCache,
    context::{RunContext, run_ref},
    results::provenance,
};
use soak_api::{
    RunState, SoakRun, SoakRunSpec, SoakTemplate, limits,
    names::{FINALIZER, event},
    spec::soakrun::TemplateRef,
};
use soak_engine::Planning;
use soak_limits::memory::CacheMemory;
use soak_net::cluster::error::{Class, classify};
use soak_plan::{
    ObjectEvent, ObjectEventType, PlanError,
    run::{self, template},
};
use soak_store::{ImmutableConfigMap, StoreError, StoredConfigMap};

/// Reason why the spec of a run was not resolved.
pub enum ResolveError {
    /// The template or a permission is missing.
    Missing(ObjectEvent),
    /// The test has no plan yet.
    Planning(Box<Planning>),
    /// The template or the spec is invalid.
    Invalid(PlanError),
    /// The API server rejected a request or did not respond.
    Api(kube::Error),
    /// The resolved spec could not be stored or read.
    Store(StoreError),
}

/// Returns the run with the resolved spec of its attempt. Returns the run unchanged if it has no template, or if it has
/// finished and all notifications are sent.
///
/// `specified_fields` returns the names of the fields that the run sets, see [`template::specified_fields`].
pub async fn resolve(
    ctx: &Arc<RunContext>,
    run: Arc<SoakRun>,
    cache: &Arc<RunCache>,
    specified_fields: impl FnOnce() -> BTreeSet<String>,
) -> Result<Arc<SoakRun>, ResolveError> {
    let is_finished = |status: &RunState| {
        let is_notifying = run.finalizers().iter().any(|it| it == FINALIZER)
            && run.metadata.deletion_timestamp.is_none()
            && !status.notifications.pending.is_empty();
        status.phase.is_final() && status.rerun_token == run.spec.rerun_token && !is_notifying
    };
    if run.status.as_ref().is_some_and(is_finished) {
        cache.clear_resolved_spec();
        cache.planner.forget();
        return Ok(run);
    }
    if !run.spec.needs_resolution() {
        return Ok(run);
    }
    if run.status.as_ref().is_some_and(|status| status.started_at.is_some() && !status.phase.is_final()) {
        cache.planner.forget();
    }
    let attempt = soak_engine::run_attempt(&run);
    let resolved = if let Some(spec) = cache.resolved_spec(attempt) {
        spec
    } else {
        let spec = Arc::new(Box::pin(resolved_spec(ctx, &run, cache, &specified_fields())).await?);
        validate(ctx, &run, &spec).await?;
        cache_spec(cache, attempt, &spec);
        spec
    };
    // Users can write the ConfigMap of the resolved spec, so the service account must come from the run itself.
    let service_account_name = run.spec.service_account_name.clone();
    Ok(with_spec(&run, SoakRunSpec { service_account_name, ..(*resolved).clone() }))
}

/// Returns the run with another spec, except for the fields that also apply to an active run attempt.
fn with_spec(run: &SoakRun, spec: SoakRunSpec) -> Arc<SoakRun> {
    let SoakRunSpec { suspend, resume_token, abort, rerun_token, ttl_after_finished, .. } = run.spec.clone();
    let spec = SoakRunSpec { suspend, resume_token, abort, rerun_token, ttl_after_finished, ..spec };
    Arc::new(SoakRun { metadata: run.metadata.clone(), spec, status: run.status.clone() })
}

/// Returns the run with the spec with which its active attempt has started, if the spec was changed since then. The attempt must end with its
/// own `finally` phases and its own cleanup. Returns `None` if the spec is unchanged, or if the earlier spec is not stored.
pub async fn restore_spec(
    ctx: &RunContext,
    run: &SoakRun,
    cache: &RunCache,
) -> Result<Option<Arc<SoakRun>>, ResolveError> {
    let status = run.status.as_ref().filter(|status| status.started_at.is_some() && !status.phase.is_final());
    let Some(RunState { attempt, spec_digest, has_earlier_digest, rerun_token: started_token, .. }) = status else {
        return Ok(None);
    };
    // The digest of a run with a template is that of the resolved spec, which the attempt keeps until the next rerun.
    let is_unchanged = if run.spec.needs_resolution() || *has_earlier_digest {
        run.spec.rerun_token == *started_token
    } else {
        *ctx.plans.digest(run) == **spec_digest
    };
    if is_unchanged {
        return Ok(None);
    }
    let started = if let Some(spec) = cache.resolved_spec(*attempt) {
        spec
    } else {
        let spec = provenance::load_spec(ctx, &run_ref(run, *attempt), spec_digest).await;
        let Some(spec) = spec.map_err(ResolveError::Store)? else {
            warn!("the spec of the active run attempt is not stored; ending the attempt with the new spec");
            return Ok(None);
        };
        let spec = Arc::new(spec);
        cache_spec(cache, *attempt, &spec);
        spec
    };
    Ok(Some(with_spec(run, (*started).clone())))
}

/// Caches the spec of a run attempt. If the namespace has no memory for it, each reconcile reads the spec again.
fn cache_spec(cache: &RunCache, attempt: u32, spec: &Arc<SoakRunSpec>) {
    let (mut memory, text) = (CacheMemory::for_current_task(), serde_json::to_vec(&**spec).unwrap_or_default());
    if memory.resize(limits::tree_bytes(&text)).is_ok() {
        cache.set_resolved_spec(attempt, spec.clone(), memory);
    }
}

/// Validates a resolved spec with the rules of the CRD in a server-side dry run. When the run was created, the API
/// server checked only its reference to the template, and not the fields from the template or the ConfigMap.
async fn validate(ctx: &RunContext, run: &SoakRun, spec: &SoakRunSpec) -> Result<(), ResolveError> {
    let runs: Api<SoakRun> = Api::namespaced(ctx.controller.client.clone(), &run.namespace().unwrap_or_default());
    let mut spec = json!(spec);
    // The admission policy accepts a changed spec only if `rerunToken` changes as well.
    if let Some(fields) = spec.as_object_mut() {
        fields.remove("rerunToken");
        if run.spec.rerun_token.is_none() {
            fields.insert("rerunToken".into(), "dry-run".into());
        }
    }
    let patch = serde_json::from_value(json!([{"op": "replace", "path": "/spec", "value": spec}]));
    let patch = Patch::<()>::Json(patch.map_err(|error| ResolveError::Api(kube::Error::SerdeError(error)))?);
    let parameters = PatchParams { dry_run: true, ..PatchParams::default() };
    let Err(error) = runs.patch_metadata(&run.name_any(), &parameters, &patch).await else { return Ok(()) };
    let failure = classify(&error);
    if !matches!(failure.class, Class::Invalid | Class::AdmissionDenied) {
        return Err(rejected(ctx, run, error));
    }
    let problem = format!("the resolved spec is invalid: {}", failure.message);
    Err(ResolveError::Invalid(PlanError::new(
        if run.spec.test.is_some() { "spec.test" } else { "spec.templateRef" },
        problem,
    )))
}

async fn resolved_spec(
    ctx: &Arc<RunContext>,
    run: &SoakRun,
    cache: &Arc<RunCache>,
    specified_fields: &BTreeSet<String>,
) -> Result<SoakRunSpec, ResolveError> {
    let attempt = soak_engine::run_attempt(run);
    let reference = run_ref(run, attempt);
    let config_map = ImmutableConfigMap::resolved_spec(&reference);
    let is_new = is_new(run);
    let to_error = |error| match error {
        StoreError::NameConflict(problem) => invalid_config_map(&problem),
        // The operator may have no permissions in this namespace. An active run waits for them without a limit.
        StoreError::Permanent(problem) | StoreError::QuotaExceeded(problem) if is_new => {
            missing(ctx, run, event::INFRASTRUCTURE_ERROR, problem)
        }
        other => ResolveError::Store(other),
    };
    let mut found = config_map.get(ctx.controller.client.clone()).await.map_err(to_error)?;
    let status = run.status.as_ref().filter(|status| status.attempt == attempt && !status.spec_digest.is_empty());
    if let (Some(found), Some(status)) = (&found, status) {
        let spec = parse_spec(&config_map, found)?;
        return if status.has_spec(&found.text, &run::digest(&spec)) {
            Ok(spec)
        } else {
            Err(unexpected_spec(&config_map))
        };
    }
    let (template, mut spec) = apply_template(ctx, run, specified_fields).await?;
    if let Some(test) = spec.test.as_deref() {
        spec = test::poll(ctx, run, (&spec, test), cache).map_err(ResolveError::Planning)?.spec.clone();
        // An earlier process has stored this plan, but has not written the status that would confirm it.
        if found.take_if(|found| found.digest != digest_of(&spec)).is_some() {
            let config_maps: Api<ConfigMap> = Api::namespaced(ctx.controller.client.clone(), &reference.namespace);
            config_maps.delete(&config_map.name, &DeleteParams::default()).await.map_err(ResolveError::Api)?;
        }
    }
    // Another operator process may have created the ConfigMap, or the response to an earlier request was lost.
    let created = match found {
        Some(found) => found,
        None => config_map
            .create(ctx.controller.client.clone(), &spec_config_map(&config_map, template.as_ref(), &spec))
            .await
            .map_err(to_error)?,
    };
    if created.digest != digest_of(&spec) {
        return Err(unexpected_spec(&config_map));
    }
    parse_spec(&config_map, &created)
}

/// Returns the template of a run, if it has one, and the spec that results from both.
async fn apply_template(
    ctx: &RunContext,
    run: &SoakRun,
    specified_fields: &BTreeSet<String>,
) -> Result<(Option<SoakTemplate>, SoakRunSpec), ResolveError> {
    let Some(TemplateRef { name }) = &run.spec.template_ref else { return Ok((None, run.spec.clone())) };
    let namespace = run.namespace().unwrap_or_default();
    let templates: Api<SoakTemplate> = Api::namespaced(ctx.controller.client.clone(), &namespace);
    let Some(template) = templates.get_opt(name).await.map_err(|error| rejected(ctx, run, error))? else {
        let message = format!("SoakTemplate {name} does not exist in namespace {namespace}");
        return Err(missing(ctx, run, event::NOT_FOUND, message));
    };
    let spec = template::resolve(&template.spec, &run.spec, specified_fields).map_err(ResolveError::Invalid)?;
    Ok((Some(template), spec))
}

fn digest_of(spec: &SoakRunSpec) -> String {
    soak_api::records::digest(&serde_json::to_string(spec).unwrap_or_default())
}

/// Returns the error for a ConfigMap whose spec does not match the template. A user may have created it to execute
/// other steps.
fn unexpected_spec(config_map: &ImmutableConfigMap<'_>) -> ResolveError {
    invalid_config_map(&format!("ConfigMap {} does not match the template of the run; delete it", config_map.name))
}

/// Returns whether no run attempt has started yet that the operator would have to end.
fn is_new(run: &SoakRun) -> bool {
    run.status.as_ref().is_none_or(|status| status.started_at.is_none() || status.phase.is_final())
}

/// Returns the error for a failed request. A new run shows a missing permission in its status, and waits for it.
fn rejected(ctx: &RunContext, run: &SoakRun, error: kube::Error) -> ResolveError {
    match classify(&error) {
        failure if failure.class == Class::Forbidden && is_new(run) => {
            missing(ctx, run, event::INFRASTRUCTURE_ERROR, failure.message)
        }
        _ => ResolveError::Api(error),
    }
}

/// Records an event for a missing object or permission.
fn missing(ctx: &RunContext, run: &SoakRun, reason: &str, message: String) -> ResolveError {
    let event = ObjectEvent { type_: ObjectEventType::Warning, reason: reason.into(), message };
    ctx.controller.events.record(run.object_ref(&()), event.clone());
    ResolveError::Missing(event)
}

fn spec_config_map(
    config_map: &ImmutableConfigMap<'_>,
    template: Option<&SoakTemplate>,
    spec: &SoakRunSpec,
) -> ConfigMap {
    let mut result = config_map.manifest(serde_json::to_string(spec).unwrap_or_default(), digest_of(spec));
    if let Some(template) = template {
        let source =
            json!({"name": template.name_any(), "uid": template.uid(), "generation": template.metadata.generation});
        result.data.get_or_insert_default().insert("template.json".to_owned(), source.to_string());
    }
    result
}

fn parse_spec(config_map: &ImmutableConfigMap<'_>, found: &StoredConfigMap) -> Result<SoakRunSpec, ResolveError> {
    limits::parse(&found.text)
        .map_err(|_| invalid_config_map(&format!("ConfigMap {} contains no valid spec; delete it", config_map.name)))
}

/// Returns the error for a ConfigMap that does not contain the resolved spec.
fn invalid_config_map(problem: &str) -> ResolveError {
    ResolveError::Invalid(PlanError::new("spec.templateRef", format!("{problem}, then rerun the run")))
}
