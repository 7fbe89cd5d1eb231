//! `node`: cordons nodes, and drains them if `drain` is set.

use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, Resource, ResourceExt,
    api::{DynamicObject, ListParams, PartialObjectMeta},
};
use serde_json::json;

use crate::faults::{
    FaultContext, FaultKind, InjectionError, InjectionLimits,
    mechanisms::{deletion, fields},
    parse_selector,
};
use soak_api::{
    spec::fault::NodeFault,
    status::injection::{JournalEntry, ObjectRef, RevertAction},
};
use soak_net::cluster::{error::ApiFailure, kinds::uid, object::PatchKind, pages::Pages};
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
        deletion::evict_target(ctx, entry, None).await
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
