//! Tests whether the network plugin enforces NetworkPolicies, before a fault relies on one.
//!
//! Only a privileged pod could enter the network of a target. So a canary takes its place: a pod on the same node and in the same
//! namespace, with a policy that denies all of its traffic. The fault starts once the canary no longer reaches the target.

use chrono::TimeDelta;
use kube::api::DynamicObject;
use serde_json::{Value, json};

use super::created;
use crate::{
    declared_containers,
    faults::{
        FaultContext, InjectionError, injected, object_client, object_ref, permissions_for, restricted_pod,
        selection::addresses,
    },
    pull_secrets,
};
use soak_api::{
    Reason,
    names::label,
    status::injection::{JournalEntry, MAX_TARGETS},
};
use soak_helper::{ExitStatus, PROGRAM};
use soak_limits::clock;
use soak_net::cluster::access::missing_permissions;
use soak_plan::{permissions::Check, protocol::injection::EntryObservation};

/// Time that is reserved to inject the fault itself. The operator stops waiting for a canary when only this much is left.
const RESERVE: TimeDelta = TimeDelta::seconds(15);

/// Result of planning a canary.
#[derive(Default)]
pub(super) struct Canary {
    /// Entries of its policy and its pod.
    pub(super) entries: Vec<JournalEntry>,
    /// Message that says why no canary can run. Otherwise empty.
    pub(super) unverified: String,
}

/// Plans a canary for the targets of a fault. Dry runs check that the API server accepts it.
pub(super) async fn plan(ctx: &FaultContext<'_>, targets: &[DynamicObject]) -> Result<Canary, InjectionError> {
    let unavailable = |cause: &str| Ok(Canary { entries: Vec::new(), unverified: describe_unverified(cause) });
    let Some(image) = ctx.settings.helper_image.as_deref() else {
        return unavailable(
            "a canary pod needs the operator's image; the administrator can set it with --helper-image",
        );
    };
    let running = |pod| Some((pod, addresses(pod).into_iter().next()?, pod.data["spec"]["nodeName"].as_str()?));
    let Some((pod, address, node)) = targets.iter().find_map(running) else {
        return unavailable("no target has an address");
    };
    if targets.len() + 2 > MAX_TARGETS {
        return unavailable("the journal has no room for a canary pod; select fewer targets");
    }
    let target = object_client(ctx, pod).await?;
    let permissions = permissions_for(ctx, Check::Canary, &target)?;
    if let Some(missing) = missing_permissions(&target.client, &permissions).await?.first() {
        let account = ctx.injection.account();
        return unavailable(&format!("service account {account} cannot {missing}, which a canary pod requires"));
    }
    let policy = json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "spec": {"podSelector": {"matchLabels": {label::INJECTION_UID: ctx.injection.uid}}, "policyTypes": ["Egress"]},
    });
    let name = created::object_name(ctx, 0).replace("soak-", "soak-canary-");
    let mut entries = Vec::new();
    let mut canary = pod_manifest(image, node, &address);
    pull_secrets::add(&mut canary, &ctx.settings.pull_secrets);
    for mut manifest in [policy, canary] {
        manifest["metadata"] = json!({"name": name, "namespace": target.namespace});
        match created::entry(ctx, manifest, 0, Some(object_ref(&target, pod))).await {
            Ok(entry) => entries.push(JournalEntry { is_canary: true, ..entry }),
            Err(InjectionError::Temporary { reason, message } | InjectionError::Permanent { reason, message })
                if reason != Reason::ServerUnavailable =>
            {
                return unavailable(&format!("failed to create a canary pod: {message}"));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(Canary { entries, unverified: String::new() })
}

fn pod_manifest(image: &str, node: &str, address: &str) -> Value {
    let mut pod = restricted_pod::manifest(node, "canary", image, &[PROGRAM, "canary", address]);
    // The program doesn't handle signals, so a longer time would only delay the revert.
    pod["spec"]["terminationGracePeriodSeconds"] = json!(1);
    // A quota can require both requests and limits.
    pod["spec"]["containers"][0]["resources"] =
        json!({"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"cpu": "500m", "memory": "64Mi"}});
    pod
}

/// Returns the result of a canary's policy or pod. If the fault may start without a result, the message of `Injected` says why.
pub(super) fn evaluate(ctx: &FaultContext<'_>, object: &DynamicObject) -> EntryObservation {
    let is_policy = object.data["spec"]["containers"].is_null();
    if is_policy {
        return injected("");
    }
    let duration = ctx.plan.map_or_default(|plan| plan.duration.as_chrono());
    evaluate_pod(object, ctx.deadline.is_some_and(|deadline| deadline - duration - RESERVE <= clock::now()))
}

fn evaluate_pod(pod: &DynamicObject, is_late: bool) -> EntryObservation {
    let state = declared_containers::statuses(pod).next().map_or(&Value::Null, |container| &container["state"]);
    let exit_code = state["terminated"]["exitCode"].as_i64().and_then(|code| i32::try_from(code).ok());
    // The kubelet explains only a wait that is caused by an error, such as an image that it can't pull.
    let start_error = state["waiting"]["message"].as_str().or(pod.data["status"]["message"].as_str());
    let cause = match (exit_code, start_error) {
        (Some(0), _) => return injected(""),
        (Some(code), _) if code == ExitStatus::NotStarted as i32 => {
            let message = "the network plugin does not enforce NetworkPolicies: a canary pod whose policy denies all traffic still \
                reaches the target; use mode: Node";
            return EntryObservation::Failed { reason: Reason::NoEffect, message: message.into() };
        }
        (Some(code), _) => format!("the canary pod exited with code {code}"),
        (None, Some(error)) => {
            let reason = state["waiting"]["reason"].as_str().unwrap_or_default();
            format!("the canary pod can't start: {}", pull_secrets::explain(reason, error))
        }
        (None, None) if is_late => "the canary pod did not finish in time".into(),
        (None, None) => {
            return EntryObservation::Retrying { message: "a canary pod tests whether policies are enforced".into() };
        }
    };
    injected(describe_unverified(&cause))
}

/// Returns the message of [`Reason::EffectUnverified`].
pub(super) fn describe_unverified(cause: &str) -> String {
    format!("effect not verified: {cause}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use soak_fixtures::pod_security::violations;

    #[test]
    fn canary_is_restricted_pod_with_valid_command() {
        let pod = pod_manifest("i", "n", "fd00::7");
        assert_eq!(violations(&pod["spec"]), [] as [String; 0]);
        let command = soak_helper::parse_command(&pod["spec"]["containers"][0]["command"]).unwrap();
        assert!(matches!(command, soak_helper::Command::Canary(it) if it.address.to_string() == "fd00::7"));
    }

    #[test]
    fn only_canary_that_reaches_target_fails_injection() {
        let result = |state: Value, is_late| {
            let pod = json!({"metadata": {}, "status": {"containerStatuses": [{"name": "canary", "state": state}]}});
            match evaluate_pod(&serde_json::from_value(pod).unwrap(), is_late) {
                EntryObservation::Injected { message, .. } => message,
                EntryObservation::Failed { reason, .. } => reason.into(),
                _ => "waiting".into(),
            }
        };
        let exited = |code: i32| result(json!({"terminated": {"exitCode": code}}), true);
        assert_eq!([exited(0), exited(4)], ["", "NoEffect"]);
        assert_eq!(exited(2), "effect not verified: the canary pod exited with code 2");
        let creating = json!({"waiting": {"reason": "ContainerCreating"}});
        assert_eq!(result(creating.clone(), false), "waiting");
        assert_eq!(result(creating, true), "effect not verified: the canary pod did not finish in time");
        let no_image = json!({"waiting": {"reason": "ErrImagePull", "message": "denied"}});
        let cause = pull_secrets::explain("ErrImagePull", "denied");
        assert_eq!(result(no_image, false), format!("effect not verified: the canary pod can't start: {cause}"));
    }
}
