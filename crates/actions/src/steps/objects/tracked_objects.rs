//! Deletes objects that steps created.

use kube::Resource;
use serde_json::Value;

use super::object::{ObjectClient, is_path_segment};
use crate::steps::{
    apply::{created_by, is_tracked},
    context::RunIdentity,
};
use soak_api::{
    Reason, RunState,
    checkpoint::{MAX_UNREVERTED_INJECTIONS, TrackedObject},
    names::label,
};
use soak_net::cluster::{
    Cluster,
    error::{ApiFailure, Class},
    kinds::{group_version_kind, uid},
    object::describe_deletion,
};
use soak_plan::is_newer_than_status;

/// Result of a request to delete a tracked object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeleteResult {
    /// The object does not exist, or is deleted with its namespace.
    Deleted,
    /// The object remains, because this run did not create it, created it with `deleteAfter: Never`, or created it in a later attempt or
    /// cycle.
    NotOwned,
    /// The kind of the object no longer exists.
    KindNotServed,
    /// The deletion was requested, but has not finished. Repeat the request until the object no longer exists.
    Deleting {
        /// Reason why the object still exists.
        message: String,
    },
    /// The service account may not delete the object, or does not exist. Retrying may not help.
    Denied {
        /// Missing permission.
        message: String,
    },
    /// The API server refused the request, for example because of an admission policy. Try again.
    Refused { message: String },
    /// The API server failed. Try again.
    Failed { message: String },
}

/// Deletes an object with the run's service account, if this run created the object in the cycle of `status` or earlier.
pub async fn delete_tracked_object(
    cluster: &Cluster,
    run: &RunIdentity,
    tracked: &TrackedObject,
    status: &RunState,
) -> DeleteResult {
    let TrackedObject { api_version, kind, namespace, name, .. } = tracked;
    let namespace = if namespace.is_empty() { &run.namespace } else { namespace };
    if !is_path_segment(name) || !is_path_segment(namespace) {
        // No object can have such a name.
        return DeleteResult::Deleted;
    }
    if let Err(failure) = cluster.confirm_identity().await {
        return DeleteResult::Failed { message: failure.message };
    }
    let client = match cluster.clients.client(&run.account()) {
        Ok(client) => client,
        Err(error) => return DeleteResult::Denied { message: error.to_string() },
    };
    let kind = match cluster.kinds.get_in_any_version(&client, &group_version_kind(api_version, kind)).await {
        Ok(kind) => kind,
        Err(failure) if matches!(failure.class, Class::NotFound | Class::Invalid) => {
            return DeleteResult::KindNotServed;
        }
        Err(failure) => return to_delete_result(failure),
    };
    let target = cluster.object(client, kind, namespace, name);
    let object = match target.get().await {
        Ok(Some(object)) => object,
        Ok(None) => return DeleteResult::Deleted,
        Err(failure) => return check_namespace(cluster, &target, failure).await,
    };
    let meta = object.meta();
    if created_by(&object) != Some(&run.uid) || !is_tracked(&object) {
        return DeleteResult::NotOwned;
    }
    let label = |key| meta.labels.as_ref().and_then(|labels| labels.get(key)).and_then(|text| text.parse().ok());
    if label(label::RUN_ATTEMPT).is_some_and(|attempt| is_newer_than_status(status, attempt, label(label::CYCLE))) {
        return DeleteResult::NotOwned;
    }
    if let Some(message) = describe_unreverted_fault(tracked, &object.data["status"], status) {
        return DeleteResult::Deleting { message };
    }
    if meta.deletion_timestamp.is_some() {
        let message = describe_deletion(meta.finalizers.as_deref().unwrap_or_default());
        return DeleteResult::Deleting { message };
    }
    match target.delete_with_pods(uid(&object)).await {
        // Most objects are deleted at once.
        Ok(()) => match target.get().await {
            Ok(None) => DeleteResult::Deleted,
            _ => DeleteResult::Deleting { message: "the object is being deleted".into() },
        },
        Err(failure) => check_namespace(cluster, &target, failure).await,
    }
}

/// Returns a message if the object is an injection whose fault may remain. Deleting the injection would hide the fault.
fn describe_unreverted_fault(tracked: &TrackedObject, injection: &Value, run: &RunState) -> Option<String> {
    let is_deleted = run.termination.as_ref().is_some_and(|it| it.reason == Reason::Deleted);
    let can_keep = tracked.is_injection() && !is_deleted && run.unreverted_injections.len() < MAX_UNREVERTED_INJECTIONS;
    // If a Toxiproxy server no longer exists, the operator retries the revert until the injection is deleted.
    let is_reverting = injection["phase"] == "Reverting" && injection["journal"][0]["revert"]["type"] != "Toxic";
    let message = injection["message"].as_str().unwrap_or_default();
    (can_keep && (is_reverting || injection["reason"] == Reason::LeftBehind.as_str()))
        .then(|| format!("the fault is not reverted: {message}"))
}

/// While a namespace is being deleted, the permissions of the service account can be deleted first. The object is deleted with the
/// namespace.
async fn check_namespace(cluster: &Cluster, target: &ObjectClient, failure: ApiFailure) -> DeleteResult {
    match to_delete_result(failure) {
        DeleteResult::Denied { .. }
            if target.kind.namespaced && cluster.is_namespace_terminating(&target.namespace).await =>
        {
            DeleteResult::Deleted
        }
        other => other,
    }
}

fn to_delete_result(failure: ApiFailure) -> DeleteResult {
    match failure.class {
        Class::Forbidden | Class::ImpersonationDenied => DeleteResult::Denied { message: failure.message },
        Class::Transient => DeleteResult::Failed { message: failure.message },
        _ => DeleteResult::Refused { message: failure.message },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn injection_is_kept_until_its_fault_is_reverted() {
        let tracked = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "namespace": "n", "name": "a", "deleteAfter": "Cycle"});
        let tracked = serde_json::from_value(tracked).unwrap();
        for (phase, reason, is_kept) in
            [("Reverting", "", true), ("Failed", "LeftBehind", true), ("Failed", "NotRecovered", false)]
        {
            let message =
                describe_unreverted_fault(&tracked, &json!({"phase": phase, "reason": reason}), &RunState::default());
            assert_eq!(message.is_some(), is_kept, "{phase} {reason}");
        }
    }

    #[test]
    fn admission_denial_does_not_count_as_api_server_failure() {
        let result = |class| to_delete_result(ApiFailure::definite(class, "message"));
        assert!(matches!(result(Class::AdmissionDenied), DeleteResult::Refused { .. }));
        assert!(matches!(result(Class::Transient), DeleteResult::Failed { .. }));
    }
}
