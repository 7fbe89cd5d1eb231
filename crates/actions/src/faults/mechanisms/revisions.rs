//! Removes a reverted fault from the history of a workload, because `kubectl rollout undo` would deploy it again.

use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
use kube::{
    Api, Client, ResourceExt,
    api::{DeleteParams, DynamicObject, ListParams, Preconditions},
};
use serde_json::json;

use crate::faults::{FaultContext, InjectionError, missing_permissions, permissions_for};
use soak_api::{
    spec::selector,
    status::injection::{FieldChange, JournalEntry, ObjectRef},
};
use soak_expr::blocking::run_blocking;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    object::ObjectClient,
    pages::Pages,
};
use soak_plan::{patch::fields::revert_operations, permissions::Check, protocol::injection::EntryObservation};

const REVISION: &str = "deployment.kubernetes.io/revision";
/// Annotation with the earlier revisions of a `ReplicaSet` that its Deployment has used again.
const EARLIER_REVISIONS: &str = "deployment.kubernetes.io/revision-history";
const MAX_REPLICA_SETS: usize = 1_000;
const REMAINS: &str = "the patched revision remains, so use kubectl rollout undo only with --to-revision";

fn changes_template(target: &ObjectRef, fields: &[FieldChange]) -> bool {
    target.api_version == "apps/v1" && fields.iter().any(|field| field.path.starts_with("/spec/template/"))
}

fn revision(object: &impl ResourceExt) -> Option<u64> {
    object.annotations().get(REVISION)?.parse().ok()
}

/// Records the revision of a Deployment whose template the fault changes, and warns if the revert can't delete later ones.
pub(super) async fn record(
    ctx: &FaultContext<'_>,
    target: &ObjectClient,
    object: &DynamicObject,
    fields: &[FieldChange],
    entry: &mut JournalEntry,
) -> Result<(), InjectionError> {
    if entry.target.kind != "Deployment" || !changes_template(&entry.target, fields) {
        return Ok(());
    }
    entry.revision = revision(object);
    let permissions = permissions_for(ctx, Check::Revisions, target)?;
    if let Some(missing) = missing_permissions(&target.client, &permissions).await?.first() {
        entry.warning =
            format!("Service account {} cannot {missing}: after the revert, {REMAINS}", ctx.injection.account());
    }
    Ok(())
}

/// Deletes the revisions of a fault after its revert, whose result is `reverted`. Returns that result with what remains.
pub(crate) async fn clean_up(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    fields: &[FieldChange],
    reverted: EntryObservation,
) -> EntryObservation {
    let has_ended = matches!(reverted, EntryObservation::Reverted { .. } | EntryObservation::TargetModified { .. });
    let has_history = matches!(entry.target.kind.as_str(), "Deployment" | "StatefulSet" | "DaemonSet");
    if !has_ended || !has_history || !changes_template(&entry.target, fields) {
        return reverted;
    }
    // The role `edit` can't delete the revisions of the other kinds.
    let result = match (entry.revision, ctx.client()) {
        (Some(before), Ok(client)) => delete_replica_sets(client, &entry.target, before, fields).await,
        _ => Ok(Revisions::Kept),
    };
    let (can_wait, remains) = match result {
        Ok(Revisions::Deleted) => return reverted,
        Ok(Revisions::Kept) => (false, REMAINS.to_owned()),
        Ok(Revisions::InUse) => (true, format!("the rollback has not finished: {REMAINS}")),
        Err(failure) => (
            failure.class.is_transient() || failure.class == Class::Conflict,
            format!("{REMAINS}: {}", failure.message),
        ),
    };
    match reverted {
        EntryObservation::TargetModified { message } => {
            EntryObservation::TargetModified { message: format!("{message}; {remains}") }
        }
        _ if can_wait => EntryObservation::RollingBack { message: remains },
        _ => EntryObservation::Reverted { message: remains },
    }
}

/// State of the revisions that a fault has created.
#[derive(Debug, PartialEq, Eq)]
enum Revisions {
    Deleted,
    /// A revision still has pods, which its deletion would stop all at once.
    InUse,
    Kept,
}

/// Deletes the unused `ReplicaSet`s that have the fault and were created after the revision `before`.
async fn delete_replica_sets(
    client: Client,
    target: &ObjectRef,
    before: u64,
    fields: &[FieldChange],
) -> Result<Revisions, ApiFailure> {
    let deployment = Api::<Deployment>::namespaced(client.clone(), &target.namespace).get(&target.name).await?;
    let Ok(selector) = selector::parse(&deployment.spec.selector) else { return Ok(Revisions::Kept) };
    let api = Api::<ReplicaSet>::namespaced(client, &target.namespace);
    let mut pages = Pages::new(&api, ListParams::default().labels_from(&selector), MAX_REPLICA_SETS);
    let mut result = Revisions::Deleted;
    while let Some(sets) = pages.next().await? {
        for set in sets.iter().filter(|set| is_created_after(set, &target.uid, before)) {
            let spec = json!(set)["spec"].take();
            let is_empty = spec["replicas"] == 0 && set.status.as_ref().is_none_or(|status| status.replicas == 0);
            if run_blocking(|| revert_operations(fields, &json!({"spec": spec})).is_empty()) {
                continue;
            }
            if !is_empty || revision(set) >= revision(&deployment) {
                result = Revisions::InUse;
                continue;
            }
            // The version changes if the Deployment uses the `ReplicaSet` again.
            let unchanged = Preconditions { uid: set.uid(), resource_version: set.resource_version() };
            let deletion = api.delete(&set.name_any(), &DeleteParams::background().preconditions(unchanged)).await;
            if let Err(failure) = deletion.map_err(ApiFailure::from)
                && failure.class != Class::NotFound
            {
                return Err(failure);
            }
        }
    }
    Ok(result)
}

/// Returns whether the Deployment with the UID `owner` has first used a `ReplicaSet` after the revision `before`.
fn is_created_after(set: &ReplicaSet, owner: &str, before: u64) -> bool {
    set.owner_references().iter().any(|it| it.uid == owner && it.controller == Some(true))
        && !set.annotations().contains_key(EARLIER_REVISIONS)
        && revision(set) > Some(before)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use http::{Method, Request};
    use kube::client::Body;
    use serde_json::Value;

    use super::*;
    use crate::faults::tests::with_fault;

    fn set(name: &str, revision: u64, image: &str, replicas: u32) -> Value {
        let owner =
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop", "uid": "u", "controller": true});
        json!({
            "metadata": {"name": name, "annotations": {REVISION: revision.to_string()}, "ownerReferences": [owner]},
            "spec": {"replicas": replicas, "selector": {}, "template": {"spec": {"containers": [{"name": "app", "image": image}]}}},
        })
    }

    /// Cleans up after a fault that began at revision 3 of a workload, which now has revision 9. Returns the names of the deleted objects too.
    async fn clean(kind: &str, list: Value) -> (EntryObservation, Vec<String>) {
        let (sender, deleted) = mpsc::channel();
        let respond = move |request: &Request<Body>| match request.uri().path().rsplit('/').next().unwrap() {
            name if request.method() == Method::DELETE => {
                sender.send(name.to_owned()).unwrap();
                set(name, 0, "", 0)
            }
            "replicasets" => list.clone(),
            _ => {
                json!({"metadata": {"annotations": {REVISION: "9"}}, "spec": {"selector": {"matchLabels": {"a": "b"}}, "template": {}}})
            }
        };
        let path = "/spec/template/spec/containers/name=app/image";
        let fields = [FieldChange::new(path.into(), Some(json!("good")), Some(json!("bad")))];
        let revision = (kind == "Deployment").then_some(3);
        let [api_version, kind, namespace, name, uid] = ["apps/v1", kind, "n", "shop", "u"].map(str::to_owned);
        let target = ObjectRef { api_version, kind, namespace, name, uid };
        let entry = JournalEntry { target, revision, ..JournalEntry::default() };
        let spec = json!({"target": {"name": "a"}, "podKill": {}});
        let reverted = EntryObservation::Reverted { message: String::new() };
        let seen = with_fault(spec, respond, async |ctx| clean_up(ctx, &entry, &fields, reverted).await).await;
        (seen, deleted.try_iter().collect())
    }

    #[tokio::test]
    async fn only_replica_set_that_fault_created_is_deleted() {
        let (mut reused, mut foreign) = (set("reused", 5, "bad", 0), set("foreign", 6, "bad", 0));
        reused["metadata"]["annotations"][EARLIER_REVISIONS] = json!("1");
        foreign["metadata"]["ownerReferences"][0]["uid"] = json!("other");
        let items = [
            set("earlier", 2, "bad", 0),
            set("gate", 4, "bad", 0),
            reused,
            foreign,
            set("of-user", 7, "other", 0),
            set("current", 9, "good", 2),
        ];
        let (seen, deleted) = clean("Deployment", json!({"metadata": {}, "items": items})).await;
        assert_eq!((seen, deleted), (EntryObservation::Reverted { message: String::new() }, vec!["gate".to_owned()]));
    }

    #[tokio::test]
    async fn replica_set_that_has_pods_or_is_current_stays() {
        for item in [set("gate", 4, "bad", 1), set("gate", 9, "bad", 0)] {
            let (seen, deleted) = clean("Deployment", json!({"metadata": {}, "items": [item]})).await;
            assert!(matches!(seen, EntryObservation::RollingBack { .. }) && deleted.is_empty(), "{seen:?}");
        }
    }

    #[tokio::test]
    async fn revert_that_can_not_delete_revision_succeeds_and_says_so() {
        for kind in ["Deployment", "StatefulSet", "DaemonSet"] {
            let (seen, _) =
                clean(kind, json!({"kind": "Status", "status": "Failure", "code": 403, "reason": "Forbidden", "message": "User \"a\" cannot list it"})).await;
            assert!(
                matches!(&seen, EntryObservation::Reverted { message } if message.contains("--to-revision")),
                "{seen:?}"
            );
        }
    }
}
