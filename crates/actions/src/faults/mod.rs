//! Injects faults into a cluster and reverts them. Each kind of fault and each mechanism has its own file.
//!
//! A kind of fault ([`FaultKind`]) plans journal entries and changes nothing. [`inject`] and [`revert`] need only these entries, so a fault
//! can be reverted without its spec. Both are idempotent, read the current state first, and change only the object with the recorded UID.
//!
//! This folder may use `soak-net`, `soak-helper`, the plans of injections, and the pods of workers.

mod context;
mod gitops;
mod irreversible;
pub(crate) mod kinds;
pub(crate) mod mechanisms;
mod recovery;
mod restricted_pod;
mod selection;
mod topology;

use std::{sync::atomic::Ordering, time::Duration};

use chrono::{DateTime, Utc};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::{Client, Resource, api::DynamicObject, core::Selector};

use crate::injection_error::InjectionError;
use context::TOO_SLOW;
use soak_api::{
    Reason, each_fault,
    spec::selector,
    status::injection::{EntryState, JournalEntry, ObjectRef, RevertAction},
};
use soak_limits::clock;
use soak_net::cluster::{
    access::{Permission, missing_permissions},
    error::{ApiFailure, Class},
    kinds::uid,
    object::ObjectClient,
};
use soak_plan::{
    permissions::{self, Check},
    protocol::injection::{EntryObservation, TargetSearch},
};

pub use crate::injection_limits::InjectionLimits;
pub use context::{FaultContext, FaultSettings, HelperSettings, InjectionIdentity, MAX_DECISION_AGE};
pub use mechanisms::helper_pod::find_helper_refusal;
pub use recovery::{RecoveryWatch, check_effect, check_recovery};

/// Maximum duration of a check whether a fault still exists.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the selector in a field of the spec in the form that lists use.
fn parse_selector(field: &str, selector: &LabelSelector) -> Result<Selector, InjectionError> {
    selector::parse(selector)
        .map_err(|problem| InjectionError::permanent(Reason::InvalidSpec, format!("{field}: {problem}")))
}

/// Plans a kind of fault.
pub(crate) trait FaultKind {
    /// Returns a journal entry for each target and for each other object that the fault affects. Changes nothing, but checks with dry runs
    /// that the API server will accept the changes. `targets` is empty if the fault has no target selector.
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError>;

    /// Injects a fault that can't be reverted ([`RevertAction::Nothing`]).
    async fn inject_once(&self, _ctx: &FaultContext<'_>, entry: &JournalEntry) -> EntryObservation {
        EntryObservation::NotInjected {
            reason: Reason::InfrastructureError,
            message: format!(
                "this kind of fault has no irreversible changes, but {} has no revert action",
                entry.target.title()
            ),
        }
    }
}

/// Selects the targets and returns their journal entries. Changes nothing.
pub async fn find_targets(ctx: &FaultContext<'_>) -> TargetSearch {
    let Some(plan) = ctx.plan else {
        return InjectionError::permanent(Reason::InvalidSpec, "the spec is invalid").into();
    };
    let (targets, candidates) = match &plan.target {
        None => (Vec::new(), None),
        Some(target) => match selection::select_targets(ctx, target).await {
            Ok(selection::SelectedTargets { objects, candidates, not_found_message }) if objects.is_empty() => {
                let message = if candidates == 0 {
                    not_found_message
                } else {
                    format!("none of {candidates} matching objects was selected")
                };
                return TargetSearch::NoMatch { message };
            }
            Ok(selection::SelectedTargets { objects, candidates, .. }) => (objects, u32::try_from(candidates).ok()),
            Err(error) => return error.into(),
        },
    };
    if let Err(error) = recovery::check_objects(ctx).await {
        return error.into();
    }
    let entries = each_fault!(&plan.fault, fault => fault.entries(ctx, &targets).await);
    match entries {
        Ok(journal) => {
            match InjectionLimits::check_size(&journal).and_then(|()| irreversible::check(&journal, &targets)) {
                Ok(()) => TargetSearch::Targets {
                    warning: gitops::warning(&journal, &targets),
                    journal,
                    matched_targets: candidates,
                },
                Err(error) => error.into(),
            }
        }
        Err(error) => error.into(),
    }
}

/// Injects the fault of a journal entry, unless it exists or the decision is too old. The journal must be stored first.
pub async fn inject(ctx: &FaultContext<'_>, entry: &JournalEntry) -> EntryObservation {
    match &entry.revert {
        RevertAction::Nothing => match ctx.plan {
            Some(plan) => each_fault!(&plan.fault, fault => fault.inject_once(ctx, entry).await),
            None => not_started("the spec is invalid"),
        },
        RevertAction::Fields { subresource, fields, .. } => {
            mechanisms::fields::inject(ctx, entry, subresource, fields).await
        }
        RevertAction::Restore { .. } => mechanisms::restore::inject(ctx, entry).await,
        RevertAction::Created(object) => mechanisms::created::inject(ctx, entry, object).await,
        RevertAction::Toxic(toxic_ref) => mechanisms::toxic::inject(ctx, toxic_ref).await,
        RevertAction::Helper(task) => mechanisms::helper::inject(ctx, entry, task).await,
        RevertAction::Fill(task) => mechanisms::container::inject(ctx, entry, task).await,
        RevertAction::Network(task) => mechanisms::container::inject(ctx, entry, task).await,
    }
}

/// Returns how the fault of a journal entry ended, or `None` if nothing shows that it has ended. Returns [`EntryObservation::Retrying`] if
/// a request that the revert also needs has failed.
pub async fn check(ctx: &FaultContext<'_>, entry: &JournalEntry) -> Option<EntryObservation> {
    // The permissions to read the target are deleted with its namespace.
    let namespace = &entry.target.namespace;
    if !namespace.is_empty() && ctx.cluster.is_namespace_terminating(namespace).await {
        let message = format!("the target is deleted with namespace {namespace}");
        return Some(EntryObservation::Ended { by_client: false, message });
    }
    let (object, result) = match &entry.revert {
        _ if entry.is_canary => return None,
        RevertAction::Nothing => return None,
        RevertAction::Toxic(toxic_ref) => return mechanisms::toxic::check(ctx, toxic_ref).await,
        RevertAction::Helper(task) => return mechanisms::helper::check(ctx, entry, task).await,
        RevertAction::Fill(task) => (&entry.target, mechanisms::container::check(ctx, entry, &task.name).await),
        RevertAction::Network(task) => (&entry.target, mechanisms::container::check(ctx, entry, &task.name).await),
        RevertAction::Fields { fields, .. } => (&entry.target, mechanisms::fields::check(ctx, entry, fields).await),
        RevertAction::Restore { .. } => (&entry.target, mechanisms::restore::check(ctx, entry).await),
        RevertAction::Created(created) => (&created.object, mechanisms::created::check(ctx, entry, created).await),
    };
    match result {
        Err(failure) if matches!(failure.class, Class::Transient | Class::Forbidden | Class::ImpersonationDenied) => {
            Some(revert_failure(ctx, object, &failure).await)
                .filter(|it| matches!(it, EntryObservation::Retrying { .. }))
        }
        result => result.ok()?,
    }
}

/// Returns the maximum duration of a check. A server that responds slowly must not delay the revert.
pub fn check_timeout(deadline: Option<DateTime<Utc>>) -> Duration {
    deadline.map_or(CHECK_TIMEOUT, |at| clock::until(at).min(CHECK_TIMEOUT))
}

/// Reverts the fault of a journal entry and confirms the result. Succeeds also if the fault was never injected.
pub async fn revert(ctx: &FaultContext<'_>, entry: &JournalEntry) -> EntryObservation {
    let mut observation = match &entry.revert {
        RevertAction::Nothing => mechanisms::deletion::check_deleted(ctx, entry).await,
        RevertAction::Fields { subresource, fields, managers } => {
            let reverted = mechanisms::fields::revert(ctx, entry, subresource, fields, managers).await;
            Box::pin(mechanisms::revisions::clean_up(ctx, entry, fields, reverted)).await
        }
        RevertAction::Restore { manifest } => mechanisms::restore::revert(ctx, entry, manifest).await,
        RevertAction::Created(object) => match mechanisms::dose::collect(ctx, &entry.target, object).await {
            Some(observation) => observation,
            None => mechanisms::created::revert(ctx, object).await,
        },
        RevertAction::Toxic(toxic_ref) => mechanisms::toxic::revert(ctx, entry, toxic_ref).await,
        RevertAction::Helper(task) => mechanisms::helper::revert(ctx, entry, task).await,
        RevertAction::Fill(task) => mechanisms::container::revert(ctx, entry, &task.name).await,
        RevertAction::Network(task) => mechanisms::container::revert(ctx, entry, &task.name).await,
    };
    if let EntryObservation::HelperExited { figures, .. } = &mut observation {
        Box::pin(kinds::network::explain_figures(ctx, entry, figures)).await;
    }
    observation
}

/// Returns the failure of a revert that needs a removed API version.
fn version_not_served(target: &ObjectRef) -> ApiFailure {
    let message = format!("the API server no longer serves {}; enable this version in the CRD", target.api_version);
    ApiFailure::definite(Class::Other, message)
}

fn not_started(message: impl Into<String>) -> EntryObservation {
    EntryObservation::NotInjected { reason: Reason::InfrastructureError, message: message.into() }
}

/// Returns the observation that the fault is active now.
pub(crate) fn injected(message: impl Into<String>) -> EntryObservation {
    EntryObservation::Injected { at: clock::now(), message: message.into() }
}

/// Returns `Reverted` if the journal shows that the fault was injected, and `NotInjected` otherwise.
fn reverted_if_injected(entry: &JournalEntry, message: &str) -> EntryObservation {
    if entry.state == EntryState::Planned {
        return not_started("the injection ended before the fault was confirmed");
    }
    EntryObservation::Reverted { message: message.into() }
}

/// Returns the observation for a failed request to inject: it is either final or retried.
pub(crate) fn injection_failure(failure: &ApiFailure) -> EntryObservation {
    // The request may have succeeded, so the next attempt reads the state first.
    if failure.class.is_transient() || failure.ambiguous {
        EntryObservation::Retrying { message: failure.message.clone() }
    } else {
        EntryObservation::NotInjected { reason: failure.class.reason(), message: failure.message.clone() }
    }
}

/// Returns the observation for a target that can't be read. It is never final, because an earlier attempt may have injected the fault.
fn read_failure(failure: ApiFailure) -> EntryObservation {
    EntryObservation::Retrying { message: failure.message }
}

/// Returns the observation for a failed request to revert. It is retried, unless the target is deleted with its namespace.
pub(crate) async fn revert_failure(
    ctx: &FaultContext<'_>,
    target: &ObjectRef,
    failure: &ApiFailure,
) -> EntryObservation {
    let is_denied = matches!(failure.class, Class::Forbidden | Class::ImpersonationDenied | Class::NotFound);
    // The permissions of the service account can be deleted with the namespace.
    if is_denied && !target.namespace.is_empty() && ctx.cluster.is_namespace_terminating(&target.namespace).await {
        return EntryObservation::TargetDeleted {
            message: format!("the target is deleted with namespace {}", target.namespace),
        };
    }
    retry_revert(ctx, failure)
}

/// Returns the observation that makes the controller retry a revert after a failed request.
fn retry_revert(ctx: &FaultContext<'_>, failure: &ApiFailure) -> EntryObservation {
    ctx.has_failed_request.fetch_or(failure.class != Class::Conflict, Ordering::Relaxed);
    EntryObservation::Retrying { message: failure.message.clone() }
}

/// Returns the permissions that a check asks for, given a target or its owner.
fn permissions_for(
    ctx: &FaultContext<'_>,
    check: Check,
    object: &ObjectClient,
) -> Result<Vec<Permission>, InjectionError> {
    let plan = ctx.plan.ok_or_else(|| InjectionError::permanent(Reason::InvalidSpec, "the spec is invalid"))?;
    Ok(permissions::for_check(check, &plan.fault, &object.kind.resource.kind, &as_permission(object)))
}

/// Returns the resource, the namespace and the name of an object, without a verb.
fn as_permission(object: &ObjectClient) -> Permission {
    let (resource, namespace) = (&object.kind.resource, object.kind.effective_namespace(&object.namespace));
    Permission::new("", &resource.group, &resource.plural, namespace).with_name(&object.name)
}

/// Checks that the injection's service account has the given permissions. `purpose` is appended to the error message.
async fn require_permissions(
    ctx: &FaultContext<'_>,
    client: &Client,
    permissions: &[Permission],
    purpose: &str,
) -> Result<(), InjectionError> {
    missing_permissions(client, permissions).await?.first().map_or(Ok(()), |missing| {
        Err(InjectionError::Temporary {
            reason: Reason::PermissionDenied,
            message: format!("service account {} cannot {missing}{purpose}", ctx.injection.account()),
        })
    })
}

/// Returns whether an object is a role or a binding. A client can write it only if the client has all permissions that the object grants.
pub(crate) fn grants_permissions(target: &ObjectClient) -> bool {
    target.kind.resource.group == "rbac.authorization.k8s.io"
}

/// Returns a client for a selected object. Items of a list have no kind, so it comes from the plan.
pub(crate) async fn object_client(
    ctx: &FaultContext<'_>,
    object: &DynamicObject,
) -> Result<ObjectClient, InjectionError> {
    let (api_version, kind) = match (&object.types, ctx.plan.and_then(|plan| plan.target.as_ref())) {
        (Some(types), _) => (types.api_version.clone(), types.kind.clone()),
        (None, Some(plan)) => (plan.api_version.clone(), plan.kind.clone()),
        (None, None) => (String::new(), String::new()),
    };
    let meta = object.meta();
    let reference = ObjectRef {
        api_version,
        kind,
        namespace: meta.namespace.clone().unwrap_or_default(),
        name: meta.name.clone().unwrap_or_default(),
        uid: uid(object).to_owned(),
    };
    Ok(ctx.resolve(&reference).await?)
}

/// Returns the reference that the journal stores for an object.
pub(crate) fn object_ref(target: &ObjectClient, object: &DynamicObject) -> ObjectRef {
    ObjectRef {
        api_version: target.kind.resource.api_version.clone(),
        kind: target.kind.resource.kind.clone(),
        namespace: target.kind.effective_namespace(&target.namespace).unwrap_or_default().to_owned(),
        name: object.meta().name.clone().unwrap_or_default(),
        uid: uid(object).to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::{
            Arc,
            atomic::{AtomicUsize, Ordering},
        },
        time::Instant,
    };

    use chrono::TimeDelta;
    use http::{Method, Request, Response};
    use kube::{Client, client::Body};
    use serde_json::{Value, json};

    use super::*;
    use soak_net::cluster::{Cluster, OnWatchFailure, Wake};
    use soak_plan::injection::InjectionPlan;

    /// Searches for the targets of an injection on an API server that `respond` implements.
    async fn search_targets(spec: Value, respond: impl Fn(&Request<Body>) -> Value + Send + 'static) -> TargetSearch {
        let search = with_fault(spec, respond, async |ctx| find_targets(ctx).await);
        tokio::time::timeout(Duration::from_secs(10), Box::pin(search)).await.expect("the search ends")
    }

    /// Calls `act` with the context of an injection. `respond` returns the responses of the API server.
    pub(super) async fn with_fault<T>(
        mut spec: Value,
        respond: impl Fn(&Request<Body>) -> Value + Send + 'static,
        act: impl AsyncFnOnce(&FaultContext<'_>) -> T,
    ) -> T {
        let serve = move |request: Request<Body>| {
            let kind = |kind: &str, name: &str, namespaced: bool| json!({"kind": kind, "name": name, "singularName": "", "namespaced": namespaced, "verbs": []});
            let body = if request.uri().path() == "/api/v1" {
                let kinds =
                    [kind("Pod", "pods", true), kind("ConfigMap", "configmaps", true), kind("Node", "nodes", false)];
                json!({"kind": "APIResourceList", "groupVersion": "v1", "resources": kinds})
            } else {
                respond(&request)
            };
            let status = body["code"].as_u64().and_then(|code| u16::try_from(code).ok()).unwrap_or(200);
            let response = Response::builder().status(status).body(Body::from(body.to_string().into_bytes()));
            std::future::ready(response.map_err(tower::BoxError::from))
        };
        let client = Client::new(tower::service_fn(serve), "n");
        let (wake, on_failure): (Wake, OnWatchFailure) = (Arc::new(|_| {}), Arc::new(|_, _| {}));
        let cluster = Cluster::new_remote((&client, "remote", &Arc::default()), "n", &wake, &on_failure);
        (spec["serviceAccountName"], spec["duration"]) = (json!("soak"), json!("1m"));
        let plan = InjectionPlan::parse(&serde_json::from_value(spec).unwrap(), "").unwrap();
        let limits =
            InjectionLimits { namespace_label: None, allow_cluster_scoped: true, ..InjectionLimits::default() };
        let [name, namespace, uid, service_account] = ["i", "n", "i", "soak"].map(str::to_owned);
        let ctx = FaultContext {
            injection: &InjectionIdentity { name, namespace, uid, service_account },
            plan: Some(&plan),
            seed: "",
            cluster: &cluster,
            settings: &FaultSettings { limits, ..FaultSettings::default() },
            decided_at: Instant::now(),
            deadline: None,
            pending_until: None,
            has_patched: Arc::default(),
            has_failed_request: Arc::default(),
        };
        act(&ctx).await
    }

    fn is_rejected(search: &TargetSearch) -> bool {
        matches!(search, TargetSearch::Rejected { reason, .. } if reason == "DeniedByPolicy")
    }

    /// An injection with several targets would otherwise not say which of them rejects the patch.
    #[tokio::test]
    async fn message_about_invalid_patch_names_target() {
        let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"});
        let spec = json!({"target": target, "patch": {"patch": {"data": {"a": 1}}}});
        let search = search_targets(spec, |request| {
            if request.method() == Method::PATCH {
                return json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 422, "reason": "Invalid", "message": "a is invalid"});
            }
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings", "uid": "u"}, "data": {"a": "1"}})
        });
        let search = search.await;
        let TargetSearch::Rejected { message, .. } = &search else { panic!("{search:?}") };
        assert!(message.starts_with("ConfigMap n/settings: ") && message.contains("a is invalid"), "{message}");
    }

    /// The API server of a tenant could otherwise fill the memory with the names of 5,000 candidates.
    #[tokio::test]
    async fn candidate_with_long_name_is_ignored() {
        let spec = json!({"target": {"selector": {"matchLabels": {"a": "b"}}}, "podKill": {}});
        let respond = |_: &Request<Body>| json!({"metadata": {}, "items": [{"metadata": {"name": "a".repeat(254)}}]});
        let search = search_targets(spec, respond).await;
        assert!(matches!(search, TargetSearch::NoMatch { .. }), "{search:?}");
    }

    #[tokio::test]
    async fn search_ends_when_journal_is_too_large() {
        let target =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "selector": {"matchLabels": {"a": "b"}}, "count": 8});
        let spec = json!({"target": target, "patch": {"patch": {"data": {"a": null}}}});
        let patches = Arc::new(AtomicUsize::new(0));
        let counter = patches.clone();
        let search = search_targets(spec, move |request| {
            let object =
                |name: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "uid": "u"}});
            let mut found = object(request.uri().path().rsplit('/').next().unwrap());
            if request.method() == Method::PATCH {
                counter.fetch_add(1, Ordering::Relaxed);
            } else if request.uri().path().ends_with("/configmaps") {
                return json!({"metadata": {}, "items": (0..8).map(|number| object(&number.to_string())).collect::<Vec<_>>()});
            } else {
                found["data"] = json!({"a": "x".repeat(200_000)});
            }
            found
        });
        let search = search.await;
        assert!(is_rejected(&search), "{search:?}");
        assert_eq!(patches.load(Ordering::Relaxed), 2);
    }

    /// The list of pods never ends.
    #[tokio::test]
    async fn drain_of_too_many_pods_is_rejected() {
        let spec = json!({"target": {"apiVersion": "v1", "kind": "Node", "name": "a"}, "node": {"drain": true}});
        let search = search_targets(spec, |request| {
            let metadata = json!({"name": "a", "namespace": "n", "uid": "u"});
            if request.uri().path() == "/api/v1/pods" {
                return json!({"metadata": {"continue": "1"}, "items": [{"metadata": metadata}]});
            }
            json!({"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": {"unschedulable": request.method() == Method::PATCH}})
        });
        let search = search.await;
        assert!(is_rejected(&search), "{search:?}");
    }

    #[test]
    fn check_ends_at_deadline_of_fault() {
        let timeout = |seconds: i64| check_timeout(Some(clock::now() + TimeDelta::seconds(seconds)));
        assert_eq!([check_timeout(None), timeout(60)], [CHECK_TIMEOUT; 2]);
        assert!(timeout(1) <= Duration::from_secs(1) && timeout(-1) < Duration::from_secs(1));
    }

    #[test]
    fn journal_whose_fields_have_too_many_parents_is_rejected() {
        let check = |depth: usize| {
            let field = |number| {
                soak_api::status::injection::FieldChange::new(format!("/{number}{}", "/a".repeat(depth)), None, None)
            };
            let revert = RevertAction::Fields {
                subresource: String::new(),
                managers: Vec::new(),
                fields: (0..500).map(field).collect(),
            };
            InjectionLimits::check_size(&[JournalEntry { revert, ..JournalEntry::default() }])
        };
        assert!(check(8).is_ok() && check(30).is_err());
    }

    /// The operator could not read the status, and would never revert the fault.
    #[test]
    fn deeply_nested_journal_is_rejected() {
        let check = |depth: usize| {
            let manifest = (0..depth).fold(serde_json::json!(1), |inner, _| serde_json::json!([inner]));
            let revert = RevertAction::Restore { manifest };
            InjectionLimits::check_size(&[JournalEntry { revert, ..JournalEntry::default() }])
        };
        assert!(check(90).is_ok() && check(118).is_err());
    }

    #[test]
    fn target_with_long_uid_is_rejected() {
        let target = ObjectRef { uid: "u".repeat(150_000), ..ObjectRef::default() };
        assert!(InjectionLimits::check_size(&[JournalEntry { target, ..JournalEntry::default() }]).is_err());
    }

    fn pod_entry(revert: RevertAction) -> JournalEntry {
        let [api_version, kind, namespace, name, uid] = ["v1", "Pod", "n", "a", "u"].map(str::to_owned);
        JournalEntry {
            target: ObjectRef { api_version, kind, namespace, name, uid },
            revert,
            ..JournalEntry::default()
        }
    }

    fn ready_pod() -> Value {
        json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": "a", "namespace": "n", "uid": "u", "labels": {"app": "web"}},
            "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
        })
    }

    #[tokio::test]
    async fn pod_kill_is_not_injected_while_pod_is_ready() {
        let spec = json!({"target": {"name": "a"}, "podKill": {}});
        let entry = pod_entry(RevertAction::Nothing);
        let observation = with_fault(spec, |_| ready_pod(), async |ctx| Box::pin(inject(ctx, &entry)).await).await;
        assert!(matches!(observation, EntryObservation::Terminating { .. }), "{observation:?}");
    }

    #[tokio::test]
    async fn patch_ends_if_other_client_restores_field() {
        let target = json!({"apiVersion": "v1", "kind": "Pod", "name": "a"});
        let spec = json!({"target": target, "patch": {"patch": {"metadata": {"labels": {"app": "bad"}}}}});
        let fields = vec![soak_api::status::injection::FieldChange::new(
            "/metadata/labels/app".to_owned(),
            Some(json!("web")),
            Some(json!("bad")),
        )];
        let entry = pod_entry(RevertAction::Fields { subresource: String::new(), managers: Vec::new(), fields });
        let observation = with_fault(spec, |_| ready_pod(), async |ctx| Box::pin(check(ctx, &entry)).await).await;
        assert!(matches!(observation, Some(EntryObservation::Ended { by_client: true, .. })), "{observation:?}");
    }

    #[tokio::test]
    async fn network_policy_fault_is_rejected_under_deny_all_policy() {
        let spec = json!({"target": {"name": "a"}, "network": {"mode": "NetworkPolicy", "addresses": ["10.9.9.9"]}});
        let deny_all = json!({"metadata": {"name": "deny-all"}, "spec": {"podSelector": {}}});
        let kind = json!({"kind": "NetworkPolicy", "name": "networkpolicies", "singularName": "", "namespaced": true, "verbs": []});
        let search = search_targets(spec, move |request| match request.uri().path().rsplit('/').next().unwrap() {
            "v1" => json!({"groupVersion": "networking.k8s.io/v1", "resources": [kind]}),
            "selfsubjectaccessreviews" => json!({"metadata": {}, "spec": {}, "status": {"allowed": true}}),
            "networkpolicies" => json!({"metadata": {}, "items": [deny_all]}),
            "pods" => json!({"metadata": {}, "items": [ready_pod()]}),
            _ => ready_pod(),
        });
        let search = search.await;
        let TargetSearch::Rejected { message, .. } = &search else { panic!("{search:?}") };
        assert!(message.starts_with("NetworkPolicy deny-all selects Pod n/a"), "{message}");
    }
}
