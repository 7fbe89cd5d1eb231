//! `stress`: runs a pod on the target's node that uses CPU, memory or disk, or lets a helper use up the limits of the target's container.

use std::collections::BTreeSet;

use chrono::{SecondsFormat, TimeDelta};
use kube::api::DynamicObject;
use serde_json::{Value, json};

use crate::{
    faults::{
        FaultContext, FaultKind, InjectionError,
        mechanisms::{created, helper},
        object_client, object_ref, restricted_pod,
    },
    pull_secrets,
};
use soak_api::{
    Reason,
    spec::fault::{StressFault, StressScope},
    status::injection::JournalEntry,
};
use soak_expr::{parse_bytes, parse_quantity};
use soak_helper::PROGRAM;
use soak_limits::clock;

/// Name of the container that causes the load.
const CONTAINER: &str = "stress";
/// Time for the stress pod to start.
const START_TIMEOUT: TimeDelta = TimeDelta::seconds(60);
/// Memory and storage that the stress pod needs in addition to its load.
const OVERHEAD_BYTES: u64 = 32 << 20;

impl FaultKind for StressFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        if self.scope == Some(StressScope::Container) {
            return container_entries(self, ctx, targets).await;
        }
        let image = ctx.settings.helper_image.as_deref().ok_or_else(|| {
            let message = "this fault needs the operator's image; the administrator can set it with --helper-image";
            InjectionError::permanent(Reason::DeniedByPolicy, message)
        })?;
        let until = clock::now() + START_TIMEOUT + ctx.plan.map_or_default(|plan| plan.duration.as_chrono());
        let mut entries = Vec::new();
        for (index, pod) in targets.iter().enumerate() {
            let target = object_client(ctx, pod).await?;
            let Some(node) = pod.data["spec"]["nodeName"].as_str().filter(|node| !node.is_empty()) else {
                let message = format!("{} is not scheduled yet", target.display_name());
                return Err(InjectionError::Temporary { reason: Reason::NoMatchingTarget, message });
            };
            let mut manifest = pod_manifest(self, image, node, &until.to_rfc3339_opts(SecondsFormat::Millis, true));
            manifest["metadata"] = json!({"namespace": target.namespace});
            pull_secrets::add(&mut manifest, &ctx.settings.pull_secrets);
            manifest["spec"]["activeDeadlineSeconds"] = json!((until - clock::now() + START_TIMEOUT).num_seconds());
            let affected = Some(object_ref(&target, pod));
            let mut result = created::entry_with_preview(ctx, manifest.clone(), index, affected.clone()).await;
            if let Err(InjectionError::Permanent { message, .. } | InjectionError::Temporary { message, .. }) = &result
                && message.contains("must specify")
            {
                manifest["spec"]["containers"][0]["resources"] = resources_for_quota(self);
                result = created::entry_with_preview(ctx, manifest.clone(), index, affected.clone()).await;
            }
            let (entry, preview) = result?;
            // An admission webhook can add other containers.
            let mut containers = preview.data["spec"]["containers"].as_array().into_iter().flatten();
            let container = containers.find(|container| container["name"] == CONTAINER);
            entries.push(match container.and_then(|container| raise_limits(self, &container["resources"])) {
                None => entry,
                Some(resources) => {
                    manifest["spec"]["containers"][0]["resources"] = resources;
                    created::entry(ctx, manifest, index, affected).await?
                }
            });
        }
        // One stress pod per node is enough.
        let mut nodes = BTreeSet::new();
        entries.retain(|entry| match &entry.revert {
            soak_api::status::injection::RevertAction::Created(object) => {
                nodes.insert(object.manifest["spec"]["nodeName"].as_str().unwrap_or_default().to_owned())
            }
            _ => true,
        });
        Ok(entries)
    }
}

/// Returns the entries of helpers that use CPU and memory in the containers.
async fn container_entries(
    fault: &StressFault,
    ctx: &FaultContext<'_>,
    targets: &[DynamicObject],
) -> Result<Vec<JournalEntry>, InjectionError> {
    let (memory, max) = (fault.memory.as_deref().and_then(parse_bytes).unwrap_or(0), ctx.settings.limits.max_bytes);
    if memory > max {
        let message =
            format!("stress.memory must be at most {max} bytes; the administrator can raise injections.maxSize");
        return Err(InjectionError::permanent(Reason::DeniedByPolicy, message));
    }
    let arguments = [
        "pressure".into(),
        format!("--cpu-workers={}", fault.cpu_workers.unwrap_or(0)),
        format!("--memory-bytes={memory}"),
    ];
    let mut entries = Vec::new();
    for (index, pod) in targets.iter().enumerate() {
        let container = fault.container.as_deref();
        let request =
            helper::HelperRequest { container, arguments: arguments.to_vec(), one_shot: false, changes_network: false };
        entries.push(helper::entry(ctx, pod, request, index).await?);
    }
    Ok(entries)
}

/// Returns limits that fit the load, for a quota that requires them. The requests are small, because the node must not refuse the pod.
fn resources_for_quota(fault: &StressFault) -> Value {
    let smallest = json!({"cpu": "100m", "memory": "32Mi", "ephemeral-storage": "32Mi"});
    let resources =
        json!({"requests": {"cpu": "10m", "memory": "16Mi", "ephemeral-storage": "1Mi"}, "limits": smallest});
    raise_limits(fault, &resources).unwrap_or(resources)
}

/// Returns the resources of the stress container with higher limits, or `None` if its limits allow the load. Default limits come from a
/// `LimitRange`.
#[expect(clippy::cast_precision_loss, reason = "the amounts have fewer than 52 bits")]
fn raise_limits(fault: &StressFault, resources: &Value) -> Option<Value> {
    let amount = |quantity: &Option<String>| Some(parse_bytes(quantity.as_deref()?)? + OVERHEAD_BYTES);
    let mut raised = None;
    for (name, needed) in [
        ("cpu", fault.cpu_workers.map(u64::from)),
        ("memory", amount(&fault.memory)),
        ("ephemeral-storage", amount(&fault.ephemeral_storage)),
    ] {
        let limit = resources["limits"][name].as_str().and_then(parse_quantity);
        if let Some(needed) = needed.filter(|needed| limit.is_some_and(|limit| limit < *needed as f64)) {
            // The API server quotes this quantity if it rejects the limit.
            let quantity = if name == "cpu" { needed.to_string() } else { format!("{}Mi", needed.div_ceil(1 << 20)) };
            raised.get_or_insert_with(|| resources.clone())["limits"][name] = quantity.into();
        }
    }
    raised
}

fn pod_manifest(fault: &StressFault, image: &str, node: &str, until: &str) -> Value {
    let StressFault { cpu_workers, memory, ephemeral_storage, scope: _, container: _ } = fault;
    let mut command = vec![PROGRAM.to_owned(), "stress".into(), "--until".into(), until.to_owned()];
    let amount = |quantity: &Option<String>| quantity.as_deref().and_then(parse_bytes);
    for (option, value) in [
        ("--cpu-workers", cpu_workers.map(u64::from)),
        ("--memory-bytes", amount(memory)),
        ("--disk-bytes", amount(ephemeral_storage)),
    ] {
        if let Some(value) = value {
            command.extend([option.to_owned(), value.to_string()]);
        }
    }
    command.extend(["--folder".into(), "/work".into()]);
    let mut pod = restricted_pod::manifest(node, CONTAINER, image, &command);
    pod["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "work", "mountPath": "/work"}]);
    pod["spec"]["volumes"] = json!([{"name": "work", "emptyDir": {}}]);
    pod
}

#[cfg(test)]
mod tests {
    use super::*;
    use soak_fixtures::pod_security::violations;

    #[test]
    fn default_limits_do_not_reduce_load() {
        let fault = StressFault { cpu_workers: Some(2), memory: Some("64Mi".into()), ..StressFault::default() };
        let defaults = json!({"limits": {"cpu": "100m", "memory": "1Gi"}, "requests": {"cpu": "50m"}});
        let raised = raise_limits(&fault, &defaults).unwrap();
        assert_eq!(raised, json!({"limits": {"cpu": "2", "memory": "1Gi"}, "requests": {"cpu": "50m"}}));
        assert_eq!((raise_limits(&fault, &raised), raise_limits(&fault, &json!({}))), (None, None));
    }

    #[test]
    fn stress_command_is_valid_for_operator_binary() {
        let fault = StressFault {
            cpu_workers: Some(2),
            memory: Some("64Mi".into()),
            ephemeral_storage: Some("10M".into()),
            ..StressFault::default()
        };
        let pod = pod_manifest(&fault, "i", "n", "2026-01-01T00:00:00.000Z");
        assert_eq!(violations(&pod["spec"]), [] as [String; 0]);
        let soak_helper::Command::Stress(stress) =
            soak_helper::parse_command(&pod["spec"]["containers"][0]["command"]).unwrap()
        else {
            panic!("expected the stress program");
        };
        assert_eq!((stress.cpu_workers, stress.memory_bytes, stress.disk_bytes), (2, 64 << 20, 10_000_000));
        assert_eq!(stress.until.unwrap().to_rfc3339(), "2026-01-01T00:00:00+00:00");
    }
}
