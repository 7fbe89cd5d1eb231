//! Runs the ephemeral container that fills a volume ([`RevertAction::Fill`](soak_api::status::injection::RevertAction::Fill)).
//!
//! The space returns when the container ends, for whatever reason. It doesn't share the processes of the target, so it outlasts a
//! target that crashes on the full volume.

use k8s_openapi::api::core::v1::{EphemeralContainer, Pod, VolumeMount};

use super::container::{self, NO_IMAGE, Program, add};
use crate::{
    ephemeral::{self, State, Target},
    faults::{FaultContext, InjectionError},
};
use soak_api::{Reason, status::injection::FillTask};
use soak_helper::ephemeral::FILLED;
use soak_net::cluster::object::{ObjectClient, WriteMode};
use soak_plan::protocol::injection::EntryObservation;

const MOUNT_PATH: &str = "/volume";

/// Checks with a dry run that the API server accepts the container.
pub(crate) async fn check_start(
    ctx: &FaultContext<'_>,
    client: &ObjectClient,
    target: &Target<'_>,
    task: &FillTask,
) -> Result<(), InjectionError> {
    let image = ctx
        .settings
        .helper_image
        .as_deref()
        .ok_or_else(|| InjectionError::permanent(Reason::DeniedByPolicy, NO_IMAGE))?;
    if target.running_id().is_none() {
        let message = format!("container {} of {} is not running", task.container, client.display_name());
        return Err(InjectionError::Temporary { reason: Reason::NoMatchingTarget, message });
    }
    Ok(add(client, target.pod, &manifest(ctx, image, target, task), WriteMode::DryRun).await?)
}

fn manifest(ctx: &FaultContext<'_>, image: &str, target: &Target<'_>, task: &FillTask) -> EphemeralContainer {
    let (max_bytes, times) = (ctx.settings.limits.max_bytes.to_string(), container::time_arguments(ctx));
    let mut arguments = vec!["fill", "--key", &task.name, "--path", MOUNT_PATH, "--max-bytes", &max_bytes];
    arguments.extend(times.iter().chain(&task.arguments).map(String::as_str));
    let mount = VolumeMount { name: task.volume.clone(), mount_path: MOUNT_PATH.into(), ..VolumeMount::default() };
    EphemeralContainer {
        target_container_name: None,
        volume_mounts: Some(vec![mount]),
        ..target.container(&task.name, image, &arguments)
    }
}

impl Program for FillTask {
    const ACTIVE_LINE: &str = FILLED;
    const STARTING: &str = "the volume is being filled";

    fn name(&self) -> &str {
        &self.name
    }

    /// If only the image names the user of the target, another container finds the user first.
    fn next_container(
        &self,
        ctx: &FaultContext<'_>,
        image: &str,
        pod: &Pod,
    ) -> Result<EphemeralContainer, EntryObservation> {
        let not_injected = |message| EntryObservation::NotInjected { reason: Reason::InfrastructureError, message };
        let retry = |message| EntryObservation::Retrying { message };
        let Some(target) = Target::find(pod, Some(&self.container)) else {
            return Err(not_injected(format!("the pod has no container {}", self.container)));
        };
        if target.has_stated_user() || target.user().is_some() {
            return Ok(manifest(ctx, image, &target, self));
        }
        let probe = format!("{}-user", self.name);
        match (ephemeral::state(pod, &probe), target.running_id()) {
            (None, Some(id)) => Ok(target.container(&probe, image, &["find-user", id])),
            (Some(State::Exited { message, .. }), _) => Err(not_injected(message)),
            (Some(State::Stuck(cause)), _) => Err(retry(cause)),
            _ => Err(retry("an ephemeral container is finding the user of the target".into())),
        }
    }
}
