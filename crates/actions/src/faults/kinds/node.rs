//! `node`: cordons nodes, and drains them if `drain` is set.

use http::Request;
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, Resource, ResourceExt,
    api::{DynamicObject, ListParams, PartialObjectMeta},
};
use serde_json::{Value, json};

use crate::faults::{
    FaultContext, FaultKind, InjectionError, InjectionLimits, TOO_SLOW, injected, injection_failure, parse_selector,
    read_failure,
    revert::{deletion, fields},
};
use soak_api::{
    spec::fault::NodeFault,
    status::injection::{JournalEntry, ObjectRef, RevertAction},
};
use soak_net::cluster::{
    error::{ApiFailure, Class},
    kinds::uid,
    object::PatchKind,
    pages::Pages,
};
use soak_plan::protocol::injection::EntryObservation;

/// Annotation of pods that the kubelet runs from a file. An eviction deletes only their copy in the API.
const MIRROR_ANNOTATION: &str = "kubernetes.io/config.mirror";

impl FaultKind for NodeFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        let unschedulable = json!({"spec": {"unschedulable": true}});
        let mut entries = fields::entries(ctx, targets, PatchKind::Merge, &unschedulable).await?;
        if self.drain {
            let pods: Api<Pod> = Api::all(ctx.client()?);
            for node in targets {
                let on_node = format!("spec.nodeName={},status.phase!=Succeeded,status.phase!=Failed", node.name_any());
                let mut parameters = ListParams::default().fields(&on_node);
                if let Some(selector) = &self.pod_selector {
                    parameters = parameters.labels_from(&parse_selector("spec.node.podSelector", selector)?);
                }
                let mut pages = Pages::new(&pods, parameters, usize::MAX);
                while let Some(page) = pages.next_metadata().await.map_err(ApiFailure::from)? {
                    for pod in page {
                        let namespace = pod.namespace().unwrap_or_default();
                        if is_excluded_from_drain(&pod) || !allows_injections(ctx, &namespace).await? {
                            continue;
                        }
                        let target = ObjectRef {
                            api_version: "v1".into(),
                            kind: "Pod".into(),
                            namespace,
                            name: pod.name_any(),
                            uid: uid(&pod).to_owned(),
                        };
                        entries.push(JournalEntry { target, revert: RevertAction::Nothing, ..JournalEntry::default() });
                        // The API server of a tenant can return any number of pods.
                        InjectionLimits::check_size(&entries)?;
                    }
                }
            }
        }
        Ok(entries)
    }

    /// Evicts a pod, which respects `PodDisruptionBudget`s.
    async fn inject_once(&self, ctx: &FaultContext<'_>, entry: &JournalEntry) -> EntryObservation {
        let target = match ctx.resolve(&entry.target).await {
            Ok(target) => target,
            Err(failure) => return read_failure(failure),
        };
        match target.get().await {
            Ok(Some(pod)) if uid(&pod) == entry.target.uid => {
                if pod.metadata.deletion_timestamp.is_some() {
                    return deletion::check_stopped(&target, &entry.target.uid).await;
                }
            }
            Ok(_) => return injected("the pod no longer exists"),
            Err(failure) => return read_failure(failure),
        }
        if ctx.is_stale() {
            return EntryObservation::Retrying { message: TOO_SLOW.into() };
        }
        let eviction = json!({
            "apiVersion": "policy/v1", "kind": "Eviction",
            "metadata": {"name": target.name, "namespace": target.namespace},
            "deleteOptions": {"preconditions": {"uid": entry.target.uid}},
        });
        let url = format!("{}/{}/eviction", target.api().resource_url(), target.name);
        let request = Request::post(url).header(http::header::CONTENT_TYPE, "application/json");
        let request = match request.body(serde_json::to_vec(&eviction).unwrap_or_default()) {
            Ok(request) => request,
            Err(error) => return injection_failure(&ApiFailure::definite(Class::Invalid, error.to_string())),
        };
        match target.client.request::<Value>(request).await.map_err(ApiFailure::from) {
            Ok(_) => deletion::check_stopped(&target, &entry.target.uid).await,
            Err(failure) if matches!(failure.class, Class::NotFound | Class::Conflict) => {
                injected("the pod no longer exists")
            }
            Err(failure) => injection_failure(&failure),
        }
    }
}

async fn allows_injections(ctx: &FaultContext<'_>, namespace: &str) -> Result<bool, InjectionError> {
    match ctx.check_allowed(namespace).await {
        Err(InjectionError::Permanent { .. }) => Ok(false),
        result => result.map(|()| true),
    }
}

/// Returns whether a drain skips a pod, as `kubectl drain` does.
fn is_excluded_from_drain(pod: &PartialObjectMeta<Pod>) -> bool {
    let is_daemon_set_pod = pod.owner_references().iter().any(|owner| owner.kind == "DaemonSet");
    is_daemon_set_pod || pod.annotations().contains_key(MIRROR_ANNOTATION) || pod.meta().deletion_timestamp.is_some()
}
