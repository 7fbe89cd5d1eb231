//! `volumeFill`: uses up the space of a volume.

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Volume};
use kube::{Api, ResourceExt, api::DynamicObject};

use crate::{
    ephemeral::{self, Target},
    faults::{
        FaultContext, FaultKind, InjectionError,
        mechanisms::{container, fill},
        object_client, object_ref, permissions_for, require_permissions,
    },
};
use soak_api::{
    Reason,
    spec::fault::VolumeFillFault,
    status::injection::{FillTask, JournalEntry, RevertAction},
};
use soak_expr::{parse_bytes, parse_quantity};
use soak_net::cluster::{
    error::{ApiFailure, Class},
    object::{ObjectClient, is_path_segment},
};
use soak_plan::permissions::Check;

impl FaultKind for VolumeFillFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        let mut entries = Vec::new();
        for (index, pod) in targets.iter().enumerate() {
            let client = object_client(ctx, pod).await?;
            let invalid = |problem: String| {
                InjectionError::permanent(Reason::InvalidSpec, format!("{}: {problem}", client.display_name()))
            };
            let parsed = ephemeral::parse(pod);
            let target = Target::find(&parsed, self.container.as_deref());
            let target = target.ok_or_else(|| {
                invalid(format!("has no container {}", self.container.as_deref().unwrap_or_default()))
            })?;
            let volume = choose_volume(&target, self.volume.as_deref()).map_err(invalid)?;
            let remaining = self.remaining.as_deref().and_then(parse_bytes).unwrap_or(0);
            let mut task = FillTask {
                name: container::name(ctx, "soak-fill-", index),
                container: target.spec.name.clone(),
                volume: volume.to_owned(),
                arguments: vec![
                    format!("--used-percent={}", self.used_percent.unwrap_or(100)),
                    format!("--remaining-bytes={remaining}"),
                ],
            };
            if let Some(claim) = claim_name(&target, volume) {
                let bytes = read_capacity(&client, &claim).await?;
                task.arguments.push(format!("--claimed-bytes={bytes:.0}"));
            }
            require_permissions(
                ctx,
                &client.client,
                &permissions_for(ctx, Check::Change, &client)?,
                ", which this fault requires",
            )
            .await?;
            fill::check_start(ctx, &client, &target, &task).await?;
            entries.push(JournalEntry {
                target: object_ref(&client, pod),
                revert: RevertAction::Fill(task),
                ..JournalEntry::default()
            });
        }
        Ok(entries)
    }
}

/// Returns the name of the claim of a volume, if it has one.
fn claim_name(target: &Target<'_>, volume: &str) -> Option<String> {
    match target.pod_spec.volumes.iter().flatten().find(|it| it.name == volume)? {
        Volume { persistent_volume_claim: Some(source), .. } => Some(source.claim_name.clone()),
        Volume { ephemeral: Some(_), .. } => Some(format!("{}-{volume}", target.pod.name_any())),
        _ => None,
    }
}

/// Returns the capacity of a claim in bytes. Without it, the helper can't recognize storage that other claims share.
async fn read_capacity(pod: &ObjectClient, name: &str) -> Result<f64, InjectionError> {
    let explain =
        |cause: &str| format!("failed to check whether other claims share the storage of claim {name}: {cause}");
    if !is_path_segment(name) {
        return Err(InjectionError::permanent(Reason::InvalidSpec, explain("its name is invalid")));
    }
    let claims: Api<PersistentVolumeClaim> = Api::namespaced(pod.client.clone(), &pod.namespace);
    let claim = match claims.get(name).await.map_err(ApiFailure::from) {
        Ok(claim) => claim,
        Err(failure) if failure.class == Class::Forbidden => {
            let message = explain("allow the service account to get persistentvolumeclaims");
            return Err(InjectionError::Temporary { reason: Reason::PermissionDenied, message });
        }
        Err(failure) => return Err(ApiFailure { message: explain(&failure.message), ..failure }.into()),
    };
    let capacity = claim.status.and_then(|status| parse_quantity(&status.capacity?.get("storage")?.0));
    capacity.ok_or_else(|| InjectionError::Temporary {
        reason: Reason::NoMatchingTarget,
        message: explain("it has no capacity yet; wait until it is bound"),
    })
}

/// Returns the name of the volume to fill, or the problem with its fix.
fn choose_volume<'a>(target: &Target<'a>, name: Option<&'a str>) -> Result<&'a str, String> {
    let mounts = target.spec.volume_mounts.iter().flatten().filter(|mount| mount.read_only != Some(true));
    let mounted =
        target.pod_spec.volumes.iter().flatten().filter(|volume| mounts.clone().any(|it| it.name == volume.name));
    let judged: Vec<(&str, Option<&str>)> = mounted.map(|it| (it.name.as_str(), find_problem(target, it))).collect();
    let suitable: Vec<&str> = judged.iter().filter(|(_, problem)| problem.is_none()).map(|(name, _)| *name).collect();
    let name = match (name, &suitable[..], &judged[..]) {
        (Some(name), ..) => name,
        (None, [only], _) | (None, [], [(only, _), ..]) => only,
        (None, [], []) => return Err("its container mounts no volume that it can write to".into()),
        (None, ..) => return Err(format!("volumeFill.volume must be one of {}", suitable.join(", "))),
    };
    match judged.iter().find(|(known, _)| *known == name) {
        Some((_, None)) => Ok(name),
        Some((_, Some(problem))) => Err(format!("volume {name} {problem}")),
        None => Err(format!(
            "its container can't write to a volume {name}; volumeFill.volume must be one of: {}",
            suitable.join(", ")
        )),
    }
}

/// Returns why the spec of a volume rules the fault out. The helper checks the file system itself too.
fn find_problem(target: &Target<'_>, volume: &Volume) -> Option<&'static str> {
    let Volume { config_map, secret, projected, downward_api, image, empty_dir, host_path, .. } = volume;
    if config_map.is_some() || secret.is_some() || projected.is_some() || downward_api.is_some() || image.is_some() {
        return Some("is read-only");
    }
    let Volume { nfs, cephfs, glusterfs, azure_file, quobyte, csi, flex_volume, .. } = volume;
    let is_export =
        nfs.is_some() || cephfs.is_some() || glusterfs.is_some() || azure_file.is_some() || quobyte.is_some();
    if is_export || csi.is_some() || flex_volume.is_some() {
        return Some("has no claim whose capacity shows that other pods don't share its storage; use a claim");
    }
    let in_memory = empty_dir.as_ref().filter(|it| it.medium.as_deref() == Some("Memory"));
    match in_memory.and_then(|it| parse_quantity(&it.size_limit.as_ref()?.0)) {
        _ if in_memory.is_none() => (empty_dir.is_some() || host_path.is_some())
            .then_some("is on the file system of the node, which would be full too; use a claim, or an emptyDir in memory with a sizeLimit"),
        None => Some("would use up the memory of the node; give it a sizeLimit"),
        Some(size) => (target.memory_limit().is_some_and(|limit| limit <= size))
            .then_some("would use up the memory of the pod before it is full; make its sizeLimit lower than the memory limit"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::faults::tests::with_fault;

    #[test]
    fn only_volume_with_separate_space_is_filled() {
        let volumes = json!([
            {"name": "tmp", "emptyDir": {"sizeLimit": "1Gi"}},
            {"name": "host", "hostPath": {"path": "/"}},
            {"name": "unlimited", "emptyDir": {"medium": "Memory"}},
            {"name": "large", "emptyDir": {"medium": "Memory", "sizeLimit": "1Gi"}},
            {"name": "config", "configMap": {"name": "a"}},
            {"name": "export", "nfs": {"server": "a", "path": "/"}},
            {"name": "data", "persistentVolumeClaim": {"claimName": "a"}},
        ]);
        let mounts: Vec<_> =
            volumes.as_array().unwrap().iter().map(|it| json!({"name": it["name"], "mountPath": "/"})).collect();
        let container = json!({"name": "db", "volumeMounts": mounts, "resources": {"limits": {"memory": "1Gi"}}});
        let pod =
            serde_json::from_value(json!({"metadata": {}, "spec": {"containers": [container], "volumes": volumes}}))
                .unwrap();
        let target = Target::find(&pod, None).unwrap();
        assert_eq!(choose_volume(&target, None), Ok("data"));
        for (name, cause) in [
            ("tmp", "node"),
            ("host", "node"),
            ("unlimited", "sizeLimit"),
            ("large", "memory limit"),
            ("config", "read-only"),
            ("export", "use a claim"),
            ("date", "one of: data"),
        ] {
            assert!(choose_volume(&target, Some(name)).unwrap_err().contains(cause), "{name}");
        }
    }

    #[tokio::test]
    async fn claim_of_unknown_capacity_is_refused() {
        let failure = |code: u16, reason: &str| json!({"kind": "Status", "status": "Failure", "code": code, "reason": reason, "message": "User \"a\" cannot get it"});
        for (response, expected) in [
            (failure(403, "Forbidden"), "get persistentvolumeclaims"),
            (failure(404, "NotFound"), "failed to check"),
            (json!({"metadata": {}, "status": {}}), "no capacity"),
            (json!({"metadata": {}, "status": {"capacity": {"storage": "1Ki"}}}), "Ok(1024.0)"),
        ] {
            let spec = json!({"target": {"name": "db"}, "volumeFill": {}});
            let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "db", "namespace": "n"}});
            let read = async |ctx: &FaultContext<'_>| {
                let client = object_client(ctx, &serde_json::from_value(pod).unwrap()).await.unwrap();
                format!("{:?}", read_capacity(&client, "data").await)
            };
            let result = with_fault(spec, move |_| response.clone(), read).await;
            assert!(result.contains(expected), "{result}");
        }
    }
}
