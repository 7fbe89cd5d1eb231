//! Changes fields of an object and reverts them. Each patch applies only if the object has not changed since it was read.

use std::{
    hash::{BuildHasher, RandomState},
    sync::atomic::Ordering,
};

use kube::api::DynamicObject;
use serde_json::{Value, json};

use super::{revisions, rollback};
use crate::faults::{
    FaultContext, InjectionError, InjectionLimits, TOO_SLOW, grants_permissions, injected, injection_failure,
    object_client, object_ref, read_failure, revert_failure,
};
use soak_api::{
    Reason,
    status::injection::{EntryState, FieldChange, JournalEntry, RevertAction},
};
use soak_expr::blocking::run_blocking;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::uid,
    object::{ObjectClient, PatchKind, WriteMode},
};
use soak_plan::{
    patch::{
        fields::{
            FieldState, field_state, find_ended_field, guard_operations, has_changed_alternative, inject_operations,
            is_adopted, is_left_behind, is_overwritten, is_removed, is_unchanged, patched_fields, revert_operations,
        },
        managers,
    },
    protocol::injection::EntryObservation,
};

/// Maximum number of attempts in one call if other clients modify the object at the same time.
const MAX_ATTEMPTS: usize = 5;
/// Number of attempts to revert that require an unchanged resource version. Later attempts require only that the patched fields are
/// unchanged, so that frequent updates of other fields, such as the status, can't block the revert. If such a request gets no response, it
/// can take effect only for a limited time, see [`WriteMode::ShortTimeout`].
const VERSION_CHECKED_ATTEMPTS: usize = 2;
/// Maximum number of patches for single fields after the API server has refused a whole revert.
const MAX_SINGLE_PATCHES: usize = 16;

/// Returns the journal entries of a patch. A dry run shows what the patch changes in each object.
pub(crate) async fn entries(
    ctx: &FaultContext<'_>,
    targets: &[DynamicObject],
    kind: PatchKind,
    patch: &Value,
) -> Result<Vec<JournalEntry>, InjectionError> {
    let mut entries = Vec::new();
    for object in targets {
        let target = object_client(ctx, object).await?;
        // The API server doesn't name the object in all messages.
        let name_target = |message: &str| format!("{}: {message}", target.display_name());
        let after = target.patch(kind, None, patch, WriteMode::DryRun).await;
        let after = after.map_err(|failure| ApiFailure { message: name_target(&failure.message), ..failure })?;
        if uid(&after) != uid(object) {
            return Err(InjectionError::Temporary {
                reason: Reason::TargetModified,
                message: format!("{} was replaced by another object", target.display_name()),
            });
        }
        let is_json_patch = kind == PatchKind::Json;
        let (before, after) = (to_json(object), to_json(&after));
        let fields = run_blocking(|| patched_fields(patch, is_json_patch, &before, &after))
            .map_err(|problem| InjectionError::permanent(Reason::InvalidSpec, name_target(&problem)))?;
        if grants_permissions(&target) {
            // The revert needs permission to write the current content. A request that changes nothing would skip this check.
            let patch = json!({"metadata": {"annotations": {"soak.dev/dry-run": "true"}}});
            target.patch(PatchKind::Merge, None, &patch, WriteMode::DryRun).await?;
        }
        if rollback::starts_rollout(&fields, &before) {
            rollback::check_permissions(ctx, &target).await?;
        }
        let managers = managers::find_lost_fields(&before, &after);
        let mut entry = JournalEntry { target: object_ref(&target, object), ..JournalEntry::default() };
        revisions::record(ctx, &target, object, &fields, &mut entry).await?;
        entry.revert = RevertAction::Fields { subresource: String::new(), fields, managers };
        entries.push(entry);
        // Here and not at the end, because the fields of all targets together can take much memory.
        InjectionLimits::check_size(&entries)?;
    }
    Ok(entries)
}

fn to_json(object: &DynamicObject) -> Value {
    serde_json::to_value(object).unwrap_or_default()
}

enum TargetLookup {
    Object(Box<ObjectClient>, Value),
    /// The object was deleted, or another object has its name now.
    Missing(String),
}

async fn look_up_target(ctx: &FaultContext<'_>, entry: &JournalEntry) -> Result<TargetLookup, ApiFailure> {
    let title = entry.target.title();
    let target = match ctx.resolve(&entry.target).await {
        Ok(target) => target,
        Err(failure) if failure.class == Class::NotFound => {
            return Ok(TargetLookup::Missing(format!("{title}: the kind no longer exists")));
        }
        Err(failure) => return Err(failure),
    };
    Ok(match target.get().await? {
        None => TargetLookup::Missing(format!("{title} no longer exists")),
        Some(object) if uid(&object) != entry.target.uid && !soak_api::test_switches::is_disabled("target-uid") => {
            TargetLookup::Missing(format!("{title} was replaced by another object"))
        }
        // The fields can have other paths in another version.
        Some(_) if target.kind.resource.api_version != entry.target.api_version => {
            return Err(crate::faults::version_not_served(&entry.target));
        }
        Some(object) => TargetLookup::Object(Box::new(target), to_json(&object)),
    })
}

/// Patches an object if it still exists and `tests` succeed.
async fn patch_if_unchanged(
    target: &ObjectClient,
    object: &Value,
    subresource: &str,
    tests: Vec<Value>,
    operations: Vec<Value>,
) -> Result<(), ApiFailure> {
    let mut patch = vec![json!({"op": "test", "path": "/metadata/uid", "value": object["metadata"]["uid"]})];
    patch.extend(tests);
    patch.extend(operations);
    let subresource = (!subresource.is_empty()).then_some(subresource);
    target.patch(PatchKind::Json, subresource, &Value::Array(patch), WriteMode::ShortTimeout).await.map(drop)
}

/// Returns a JSON Patch test for the resource version of `object`.
fn version_test(object: &Value) -> Vec<Value> {
    vec![json!({"op": "test", "path": "/metadata/resourceVersion", "value": object["metadata"]["resourceVersion"]})]
}

/// Returns whether a test of [`patch_if_unchanged`] failed. The API server reports this like an invalid patch.
fn is_test_failure(failure: &ApiFailure) -> bool {
    matches!(failure.class, Class::Conflict | Class::Invalid)
}

/// Executes `work` on a blocking thread if a field holds a list or a map, because merging those can be slow. Other reverts don't wait for a
/// thread.
fn run_merge<T: Send>(fields: &[FieldChange], work: impl FnOnce() -> T + Send) -> T {
    let mut values = fields.iter().flat_map(|field| field.before.iter().chain(&field.after));
    if values.any(|value| value.is_array() || value.is_object()) { run_blocking(work) } else { work() }
}

pub(crate) async fn inject(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    subresource: &str,
    fields: &[FieldChange],
) -> EntryObservation {
    let not_injected = |reason: Reason, message: String| EntryObservation::NotInjected { reason, message };
    let mut rejected = None;
    for _ in 0..MAX_ATTEMPTS {
        let (target, object) = match look_up_target(ctx, entry).await {
            Ok(TargetLookup::Object(target, object)) => (target, object),
            Ok(TargetLookup::Missing(message)) => return not_injected(Reason::TargetModified, message),
            Err(failure) => return read_failure(failure),
        };
        if !run_merge(fields, || revert_operations(fields, &object)).is_empty() {
            return injected(String::new());
        }
        if let Some(field) = fields.iter().find(|field| field_state(field, &object) == FieldState::Other) {
            let message = format!("{} of {} was changed by another client", field.path, entry.target.title());
            return not_injected(Reason::TargetModified, message);
        }
        if !object["metadata"]["deletionTimestamp"].is_null() {
            return not_injected(Reason::TargetModified, format!("{} is being deleted", entry.target.title()));
        }
        // The object has not changed, so the API server rejected the patch itself.
        if let Some((version, failure)) = &rejected
            && *version == object["metadata"]["resourceVersion"]
        {
            return injection_failure(failure);
        }
        if ctx.is_stale() {
            return EntryObservation::Retrying { message: TOO_SLOW.into() };
        }
        match patch_if_unchanged(
            &target,
            &object,
            subresource,
            version_test(&object),
            inject_operations(fields, &object),
        )
        .await
        {
            Ok(()) => return injected(String::new()),
            Err(failure) if is_test_failure(&failure) => {
                rejected = Some((object["metadata"]["resourceVersion"].clone(), failure));
            }
            Err(failure) => return injection_failure(&failure),
        }
    }
    EntryObservation::Retrying { message: format!("{} changes too often", entry.target.title()) }
}

fn find_left_behind<'a>(fields: &'a [FieldChange], unreverted: &Value, object: &Value) -> Option<&'a FieldChange> {
    run_merge(fields, || fields.iter().find(|field| is_left_behind(field, unreverted, object)))
}

/// Returns how the fault ended, or `None` while the fault remains, at least partly, in every changed field.
pub(crate) async fn check(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    fields: &[FieldChange],
) -> Result<Option<EntryObservation>, ApiFailure> {
    let object = match look_up_target(ctx, entry).await? {
        TargetLookup::Missing(message) => return Ok(Some(EntryObservation::Ended { by_client: false, message })),
        TargetLookup::Object(_, object) => object,
    };
    let Some(field) = run_merge(fields, || find_ended_field(fields, &object)) else { return Ok(None) };
    let verb = if run_merge(fields, || is_overwritten(field, &object)) { "changed" } else { "reverted" };
    let message = format!("another client {verb} {} of {}", field.path, entry.target.title());
    Ok(Some(EntryObservation::Ended { by_client: true, message }))
}

/// Restores the first field whose previous value the API server accepts, so that one refused field doesn't keep the fault in all others.
/// Fields that the fault has added stay, because a later attempt would conclude that another client has removed them.
///
/// # Errors
///
/// Returns the first refused path, if any, if the API server has refused all patches.
async fn restore_one_field(
    target: &ObjectClient,
    object: &Value,
    subresource: &str,
    fields: &[FieldChange],
) -> Result<(), Option<String>> {
    let (mut refused, mut patches) = (None, 0);
    for field in fields.iter().filter(|field| field.before.is_some() && fields.len() > 1) {
        let operations = run_merge(fields, || revert_operations(std::slice::from_ref(field), object));
        let Some(path) = operations.first().and_then(|it| it["path"].as_str()).map(str::to_owned) else { continue };
        match patch_if_unchanged(target, object, subresource, version_test(object), operations).await {
            Err(failure) if failure.class == Class::Invalid => refused = refused.or(Some(path)),
            // The caller reads the object again, which also shows the result of a failed request.
            Ok(()) | Err(_) => return Ok(()),
        }
        patches += 1;
        if patches == MAX_SINGLE_PATCHES {
            break;
        }
    }
    Err(refused)
}

fn changes_immutable_data(operations: &[Value], object: &Value) -> bool {
    let is_data = |operation: &Value| operation["path"].as_str().is_some_and(|it| !it.starts_with("/metadata/"));
    object["immutable"] == true && operations.iter().any(is_data)
}

/// Returns the result of a revert after which nothing is left to patch. `unreverted` is the object before the first patch of this
/// attempt.
fn classify_revert(
    entry: &JournalEntry,
    fields: &[FieldChange],
    unreverted: Option<&Value>,
    object: &Value,
    has_patched: bool,
) -> EntryObservation {
    let was_patched_earlier = has_patched && unreverted.is_none();
    let unreverted = unreverted.unwrap_or(object);
    if let Some(FieldChange { path, .. }) = find_left_behind(fields, unreverted, object) {
        let message =
            format!("another client renamed or changed a list item of {path}; restore its previous value yourself");
        return EntryObservation::Irreversible { message };
    }
    let was_injected = entry.state == EntryState::Injected;
    // An earlier attempt has removed the fields that the fault added.
    let mut expected = fields.iter().filter(|field| field.before.is_some() || !was_patched_earlier);
    if was_injected && let Some(field) = expected.find(|field| is_removed(field, unreverted)) {
        let message = format!("{} of {} was already removed", field.path, entry.target.title());
        return EntryObservation::Ended { by_client: true, message };
    }
    match run_merge(fields, || fields.iter().find(|field| is_overwritten(field, object))) {
        Some(field) => EntryObservation::TargetModified {
            message: format!("{} was changed by another client and keeps its value", field.path),
        },
        None if !has_patched && entry.state == EntryState::Planned => EntryObservation::NotInjected {
            reason: Reason::NotInjected,
            message: "the fault was never injected".into(),
        },
        None if was_injected && !has_patched => {
            let mut changed = fields.iter().filter(|field| !is_unchanged(field));
            let message = match changed.find(|field| field_state(field, object) == FieldState::Other) {
                Some(field) => format!("{} was changed by another client and keeps its value", field.path),
                None => "the previous values were already restored".into(),
            };
            EntryObservation::TargetModified { message }
        }
        None => EntryObservation::Reverted { message: String::new() },
    }
}

pub(crate) async fn revert(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    subresource: &str,
    fields: &[FieldChange],
    managers: &[Value],
) -> EntryObservation {
    let mut last_error = String::from("the object changes too often");
    let mut rejected_version = None;
    let mut has_patched = ctx.has_patched.load(Ordering::Relaxed);
    // The operations can be as large as the object, so only the hash of the last accepted ones is kept.
    let (hasher, mut accepted_hash, mut unreverted) = (RandomState::new(), None, None);
    for attempt in 0..MAX_ATTEMPTS {
        let (target, object) = match look_up_target(ctx, entry).await {
            Ok(TargetLookup::Object(target, object)) => (target, object),
            Ok(TargetLookup::Missing(message)) => return EntryObservation::TargetDeleted { message },
            Err(failure) => return revert_failure(ctx, &entry.target, &failure).await,
        };
        let operations = run_merge(fields, || revert_operations(fields, &object));
        let hash = Some(hasher.hash_one(&operations));
        // If another client has replaced an object of the fault, such as a probe, the API server sets its defaults again.
        let has_only_defaults = hash == accepted_hash && is_adopted(fields, &object);
        if operations.is_empty() || has_only_defaults {
            if ctx.has_pending_request() {
                return EntryObservation::Retrying { message: "an earlier request may still inject the fault".into() };
            }
            let release = managers::restore_operations(managers, &object);
            if !release.is_empty()
                && let Err(failure) = patch_if_unchanged(&target, &object, "", Vec::new(), release).await
                && is_test_failure(&failure)
                && attempt + 1 < MAX_ATTEMPTS
            {
                continue;
            }
            if rollback::starts_rollout(fields, &object)
                && let Err(failure) = rollback::delete_stuck_pods(ctx, entry, &target).await
            {
                return revert_failure(ctx, &entry.target, &failure).await;
            }
            return match rollback::find_remaining_fault(entry, fields, &target, &object).await {
                Ok(Some(message)) => EntryObservation::Irreversible { message },
                Ok(None) => classify_revert(entry, fields, unreverted.as_ref(), &object, has_patched),
                Err(failure) => revert_failure(ctx, &entry.target, &failure).await,
            };
        }
        // The object has not changed, so the API server rejects the previous values themselves.
        if rejected_version.as_ref() == Some(&object["metadata"]["resourceVersion"]) {
            let path = operations[0]["path"].as_str().unwrap_or_default();
            if has_changed_alternative(fields, &object) {
                let message = format!("another client set a field that conflicts with the previous value of {path}");
                return EntryObservation::TargetModified { message };
            }
            // The changes of the other client are invalid without the fields of the fault, such as the handler of a probe.
            if is_adopted(fields, &object) {
                let message = format!(
                    "the fault added {path}, and another client changed it; remove the field unless you need it"
                );
                return EntryObservation::Irreversible { message };
            }
            let Err(refused) = restore_one_field(&target, &object, subresource, fields).await else {
                unreverted = unreverted.or(Some(object));
                continue;
            };
            let path = refused.as_deref().unwrap_or(path);
            let message = format!(
                "the API server refuses to restore {path}; set the field to another value or delete {}: {last_error}",
                entry.target.title()
            );
            return EntryObservation::Refused { message };
        }
        if entry.target.api_version == "v1" && changes_immutable_data(&operations, &object) {
            let message = "the object is immutable now, so its data can't be reverted".into();
            return EntryObservation::Irreversible { message };
        }
        let field_tests =
            if attempt < VERSION_CHECKED_ATTEMPTS { None } else { guard_operations(fields, &operations, &object) };
        let tests = field_tests.unwrap_or_else(|| version_test(&object));
        has_patched = true;
        // The next attempt reads the object again and confirms the revert.
        let result = patch_if_unchanged(&target, &object, subresource, tests, operations).await;
        ctx.has_patched.fetch_or(result.as_ref().err().is_none_or(|failure| failure.ambiguous), Ordering::Relaxed);
        match result {
            Ok(()) if soak_api::test_switches::is_disabled("read-back") => {
                return EntryObservation::Reverted { message: String::new() };
            }
            Ok(()) => (accepted_hash, unreverted) = (hash, unreverted.or(Some(object))),
            Err(failure) if is_test_failure(&failure) => {
                if failure.class == Class::Invalid {
                    rejected_version = Some(object["metadata"]["resourceVersion"].clone());
                }
                last_error = failure.message;
            }
            Err(failure) => return revert_failure(ctx, &entry.target, &failure).await,
        }
    }
    EntryObservation::Retrying { message: format!("{}: {last_error}", entry.target.title()) }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::{
            Arc,
            atomic::{AtomicBool, AtomicUsize},
        },
        time::{Duration, Instant},
    };

    use http::{Request, Response};
    use kube::{Client, client::Body};

    use super::*;
    use crate::faults::{FaultSettings, InjectionIdentity};
    use soak_api::status::injection::ObjectRef;
    use soak_net::cluster::Cluster;

    /// Injects or reverts a patch fault on an API server that `respond` implements. The status was confirmed some time ago. A failed revert
    /// is repeated once.
    async fn perform(
        fields: &[FieldChange],
        reverts: bool,
        age: Duration,
        state: EntryState,
        namespace: &str,
        respond: impl Fn(&Request<Body>) -> Option<Value> + Send + 'static,
    ) -> EntryObservation {
        let serve = move |request: Request<Body>| {
            let kinds = json!({"kind": "APIResourceList", "groupVersion": "v1", "resources": [
                {"name": "configmaps", "singularName": "", "kind": "ConfigMap", "namespaced": true, "verbs": []}]});
            let body = if request.uri().path() == "/api/v1" { Some(kinds) } else { respond(&request) };
            async move {
                let Some(body) = body else { return std::future::pending().await };
                let status = body["code"].as_u64().and_then(|code| u16::try_from(code).ok()).unwrap_or(200);
                let response = Response::builder().status(status).body(Body::from(body.to_string().into_bytes()));
                response.map_err(tower::BoxError::from)
            }
        };
        let client = Client::new(tower::service_fn(serve), "n");
        let cluster = Cluster::start(&client, Some("n"), &(Arc::new(|_: &_| {}) as _), &(Arc::new(|_, _: &_| {}) as _));
        let [name, own_namespace, uid, service_account] = ["i", "n", "i", "soak"].map(str::to_owned);
        let ctx = FaultContext {
            injection: &InjectionIdentity { name, namespace: own_namespace, uid, service_account },
            plan: None,
            seed: "",
            cluster: &cluster,
            settings: &FaultSettings::default(),
            decided_at: Instant::now().checked_sub(age).unwrap(),
            deadline: None,
            pending_until: None,
            has_patched: Arc::default(),
            has_failed_request: Arc::default(),
        };
        let [api_version, kind, namespace, name, uid] = ["v1", "ConfigMap", namespace, "x", "u"].map(str::to_owned);
        let target = ObjectRef { api_version, kind, namespace, name, uid };
        let entry = JournalEntry { target, state, ..JournalEntry::default() };
        if !reverts {
            return inject(&ctx, &entry, "", fields).await;
        }
        match revert(&ctx, &entry, "", fields, &[]).await {
            EntryObservation::Retrying { .. } => revert(&ctx, &entry, "", fields, &[]).await,
            observation => observation,
        }
    }

    fn mode() -> FieldChange {
        FieldChange::new("/data/mode".into(), Some(json!("good")), Some(json!("bad")))
    }

    /// Returns a server that has an object with this data, and rejects all patches.
    fn reject_patches(data: Value) -> impl Fn(&Request<Body>) -> Option<Value> {
        move |request| {
            let rejection = json!({"kind": "Status", "status": "Failure", "code": 422, "reason": "Invalid", "message": "may only decrease"});
            Some(if request.method() == http::Method::PATCH { rejection } else { config_map(&data) })
        }
    }

    fn config_map(data: &Value) -> Value {
        let metadata = json!({"name": "x", "namespace": "n", "uid": "u", "resourceVersion": "1"});
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
    }

    async fn injected_after(age: Duration) -> EntryObservation {
        let respond = |request: &Request<Body>| {
            (request.uri().path() == "/api/v1/namespaces/n/configmaps/x").then(|| config_map(&json!({"mode": "good"})))
        };
        perform(&[mode()], false, age, EntryState::Planned, "n", respond).await
    }

    #[tokio::test]
    async fn fault_starts_although_api_server_needs_1500_milliseconds_per_response() {
        // One request confirms the status, and another one reads the target.
        let seen = injected_after(2 * Duration::from_millis(1_500)).await;
        assert!(matches!(seen, EntryObservation::Injected { .. }), "{seen:?}");
        let slower = EntryObservation::Retrying { message: TOO_SLOW.into() };
        assert_eq!(injected_after(Duration::from_secs(10)).await, slower);
    }

    #[tokio::test]
    async fn revert_that_api_server_rejects_says_how_to_end_it() {
        let respond = reject_patches(json!({"mode": "bad"}));
        let seen = perform(&[mode()], true, Duration::ZERO, EntryState::Injected, "n", respond).await;
        let EntryObservation::Refused { message } = seen else { panic!("{seen:?}") };
        let expected = "the API server refuses to restore /data/mode; set the field to another value or delete ConfigMap n/x: may only decrease";
        assert_eq!(message, expected);
    }

    #[tokio::test]
    async fn refused_field_does_not_keep_fault_in_others() {
        let field = |name| FieldChange::new(format!("/data/{name}"), Some(json!("good")), Some(json!("bad")));
        // The server rejects the whole revert, and accepts the next patch.
        let patches = Arc::new(AtomicUsize::new(0));
        let respond = move |request: &Request<Body>| {
            let is_patch = request.method() == http::Method::PATCH;
            let earlier = patches.fetch_add(usize::from(is_patch), Ordering::Relaxed);
            let mut object = config_map(&json!({"image": "bad", "limit": "bad"}));
            if earlier > 1 {
                (object["data"]["image"], object["metadata"]["resourceVersion"]) = ("good".into(), "2".into());
            }
            if is_patch && earlier != 1 { reject_patches(Value::Null)(request) } else { Some(object) }
        };
        let fields = [field("image"), field("limit")];
        let seen = perform(&fields, true, Duration::ZERO, EntryState::Injected, "n", respond).await;
        let EntryObservation::Refused { message } = seen else { panic!("{seen:?}") };
        assert!(message.starts_with("the API server refuses to restore /data/limit;"), "{message}");
    }

    #[tokio::test]
    async fn added_object_is_left_behind_if_change_of_client_depends_on_it() {
        let probe = FieldChange::new("/data/probe".into(), None, Some(json!({"exec": "false", "period": 10})));
        let respond = reject_patches(json!({"probe": {"exec": "false", "period": 5}}));
        let seen = perform(&[probe], true, Duration::ZERO, EntryState::Injected, "n", respond).await;
        assert!(matches!(seen, EntryObservation::Irreversible { .. }), "{seen:?}");
    }

    #[tokio::test]
    async fn revert_tells_whether_fault_had_already_ended() {
        let modified = |message: &str| EntryObservation::TargetModified { message: message.into() };
        let ended = EntryObservation::Ended {
            by_client: true,
            message: "/data/mode of ConfigMap n/x was already removed".into(),
        };
        let never = EntryObservation::NotInjected {
            reason: "NotInjected".into(),
            message: "the fault was never injected".into(),
        };
        for (state, data, expected) in [
            (EntryState::Injected, json!({"mode": "good"}), modified("the previous values were already restored")),
            (
                EntryState::Injected,
                json!({"mode": "theirs"}),
                modified("/data/mode was changed by another client and keeps its value"),
            ),
            (EntryState::Injected, json!({}), ended),
            (EntryState::Planned, json!({"mode": "good"}), never),
        ] {
            let object = config_map(&data);
            let seen = perform(&[mode()], true, Duration::ZERO, state, "n", move |_| Some(object.clone())).await;
            assert_eq!(seen, expected, "{data}");
        }
    }

    #[tokio::test]
    async fn revert_whose_response_is_lost_is_not_attributed_to_other_client() {
        let is_patched = AtomicBool::new(false);
        let respond = move |request: &Request<Body>| {
            if request.method() == http::Method::PATCH {
                is_patched.store(true, Ordering::Relaxed);
                return Some(json!({"kind": "Status", "status": "Failure", "code": 504, "reason": "Timeout"}));
            }
            Some(config_map(&json!({"mode": if is_patched.load(Ordering::Relaxed) { "good" } else { "bad" }})))
        };
        let added = FieldChange::new("/data/extra".into(), None, Some(json!("bad")));
        let seen = perform(&[mode(), added], true, Duration::ZERO, EntryState::Injected, "n", respond).await;
        assert_eq!(seen, EntryObservation::Reverted { message: String::new() });
    }

    /// The role bindings in the namespace are deleted with it, so every request is denied until the end of time.
    #[tokio::test(start_paused = true)]
    async fn fault_in_other_deleted_namespace_does_not_block_injection() {
        let respond = |request: &Request<Body>| {
            let code = if request.uri().path() == "/api/v1/namespaces/other" { 404 } else { 403 };
            let reason = if code == 404 { "NotFound" } else { "Forbidden" };
            let message = "User \"system:serviceaccount:n:soak\" cannot get resource \"configmaps\"";
            Some(json!({"kind": "Status", "status": "Failure", "code": code, "reason": reason, "message": message}))
        };
        let seen = perform(&[mode()], true, Duration::ZERO, EntryState::Injected, "other", respond).await;
        assert!(matches!(seen, EntryObservation::TargetDeleted { .. }), "{seen:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn denied_read_does_not_prove_that_fault_is_absent() {
        let message = "User \"system:serviceaccount:n:soak\" cannot get resource \"configmaps\"";
        let denied = move |_: &Request<Body>| {
            Some(json!({"kind": "Status", "status": "Failure", "code": 403, "message": message}))
        };
        let seen = perform(&[mode()], false, Duration::ZERO, EntryState::Planned, "n", denied).await;
        assert!(matches!(seen, EntryObservation::Retrying { .. }), "{seen:?}");
    }
}
