//! Ephemeral container of a `network` fault ([`RevertAction::Network`]).
//!
//! The injection's service account adds it, so admission decides as it would for `kubectl debug`.

use k8s_openapi::api::core::v1::{Capabilities, EphemeralContainer, Pod, SeccompProfile, SecurityContext};
use kube::api::DynamicObject;

use super::{
    container::{self, NO_IMAGE, Program},
    helper::check_own_network,
};
use crate::{
    ephemeral::{self, Target},
    faults::{
        FaultContext, InjectionError, InjectionLimits, object_client, object_ref, permissions_for, require_permissions,
    },
};
use soak_api::{
    Reason,
    status::injection::{JournalEntry, NetworkTask, RevertAction},
};
use soak_helper::ephemeral::NETWORK_ACTIVE;
use soak_net::cluster::{
    error::{ApiFailure, Class},
    object::WriteMode,
};
use soak_plan::{permissions::Check, protocol::injection::EntryObservation};

const PREFIX: &str = "soak-net-";
/// Maximum number of these faults in the life of a pod. Kubernetes can't remove their containers from its spec.
const MAX_FAULTS: usize = 48;
const USE_NODE: &str = "use mode: Node, which needs the helpers on nodes";
const FORBIDDEN: &str = "the administrator forbids the mode EphemeralContainer with injections.allowEphemeralNetwork";

/// Returns the journal entries. A dry run checks that the namespace allows the container.
pub(crate) async fn entries(
    ctx: &FaultContext<'_>,
    pods: &[DynamicObject],
    arguments: &[String],
) -> Result<Vec<JournalEntry>, InjectionError> {
    let denied = |message: String| InjectionError::permanent(Reason::DeniedByPolicy, message);
    let image = ctx.settings.helper_image.as_deref().ok_or_else(|| denied(NO_IMAGE.into()))?;
    let mut entries = Vec::new();
    for (index, object) in pods.iter().enumerate() {
        let (client, pod) = (object_client(ctx, object).await?, ephemeral::parse(object));
        let title = client.display_name();
        if let Some(problem) = find_problem(ctx, &pod) {
            return Err(denied(format!("{title}: {problem}; {USE_NODE}")));
        }
        check_own_network(&pod, &title)?;
        let permissions = permissions_for(ctx, Check::Change, &client)?;
        require_permissions(ctx, &client.client, &permissions, ", which this fault requires").await?;
        let task = NetworkTask {
            name: container::name(ctx, PREFIX, index),
            container_id: Target::find(&pod, None).and_then(|it| it.running_id()).unwrap_or_default().into(),
            arguments: arguments.into(),
        };
        match container::add(&client, &pod, &manifest(ctx, image, &task), WriteMode::DryRun).await {
            Err(ApiFailure {
                class: Class::PodSecurity | Class::AdmissionDenied | Class::Forbidden | Class::Invalid,
                message,
                ..
            }) => {
                return Err(denied(format!(
                    "{title} can't get an ephemeral container that runs as root with NET_ADMIN; allow that in its namespace, or {USE_NODE}: {message}"
                )));
            }
            result => result?,
        }
        entries.push(JournalEntry {
            target: object_ref(&client, object),
            revert: RevertAction::Network(task),
            ..JournalEntry::default()
        });
        InjectionLimits::check_size(&entries)?;
    }
    Ok(entries)
}

/// Returns why a limit forbids a further container in a pod.
fn find_problem(ctx: &FaultContext<'_>, pod: &Pod) -> Option<String> {
    if !ctx.settings.limits.allow_ephemeral_network {
        return Some(FORBIDDEN.into());
    }
    let earlier = ephemeral::names(pod).filter(|name| name.starts_with(PREFIX) && !ephemeral::is_stopper(name)).count();
    (earlier >= MAX_FAULTS)
        .then(|| format!("the pod has reached the limit of {MAX_FAULTS} faults with the mode EphemeralContainer"))
}

fn manifest(ctx: &FaultContext<'_>, image: &str, task: &NetworkTask) -> EphemeralContainer {
    let times = container::time_arguments(ctx);
    let mut arguments = vec!["network", "--key", &task.name];
    arguments.extend(times.iter().chain(&task.arguments).map(String::as_str));
    // Kubernetes passes a capability only to root.
    let security = SecurityContext {
        run_as_user: Some(0),
        run_as_non_root: Some(false),
        allow_privilege_escalation: Some(false),
        read_only_root_filesystem: Some(true),
        capabilities: Some(Capabilities { add: Some(vec!["NET_ADMIN".into()]), drop: Some(vec!["ALL".into()]) }),
        seccomp_profile: Some(SeccompProfile { type_: "RuntimeDefault".into(), localhost_profile: None }),
        ..SecurityContext::default()
    };
    ephemeral::container(&task.name, image, &arguments, security)
}

impl Program for NetworkTask {
    const ACTIVE_LINE: &str = NETWORK_ACTIVE;
    const STARTING: &str = "the ephemeral container is adding its rules";

    fn name(&self) -> &str {
        &self.name
    }

    fn next_container(
        &self,
        ctx: &FaultContext<'_>,
        image: &str,
        pod: &Pod,
    ) -> Result<EphemeralContainer, EntryObservation> {
        // The journal comes from the status, which users can edit.
        if let Some(message) = find_problem(ctx, pod) {
            return Err(EntryObservation::NotInjected { reason: Reason::DeniedByPolicy, message });
        }
        if check_own_network(pod, "").is_err() {
            let message = "the pod is not running, or uses the network of its node".into();
            return Err(EntryObservation::NotInjected { reason: Reason::NoMatchingTarget, message });
        }
        Ok(manifest(ctx, image, self))
    }
}
