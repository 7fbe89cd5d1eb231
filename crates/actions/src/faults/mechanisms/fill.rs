//! Runs the ephemeral container that fills a volume ([`RevertAction::Fill`](soak_api::status::injection::RevertAction::Fill)).
//!
//! The space returns when the container ends, for whatever reason. It doesn't share the processes of the target, so it outlasts a
//! target that crashes on the full volume.

use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use k8s_openapi::api::core::v1::{EphemeralContainer, Pod, VolumeMount};
use kube::{Api, api::LogParams};

use crate::{
    ephemeral::{self, State, Target},
    faults::{
        FaultContext, InjectionError, TOO_SLOW, injection_failure, read_failure, revert_failure, reverted_if_injected,
    },
    log_lines::LogLines,
};
use soak_api::{
    Reason,
    status::injection::{FillTask, JournalEntry},
};
use soak_helper::{ExitStatus, ephemeral::FILLED};
use soak_limits::clock;
use soak_net::cluster::{
    error::ApiFailure,
    kinds::uid,
    object::{ObjectClient, PatchKind, WriteMode},
};
use soak_plan::protocol::injection::EntryObservation;

/// Time after its creation in which the container can start to fill the volume.
const START_TIMEOUT: TimeDelta = TimeDelta::seconds(45);
const MOUNT_PATH: &str = "/volume";
const NO_IMAGE: &str = "this fault needs the operator's image; the administrator can set it with --helper-image";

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
    let (duration, not_after) =
        (ctx.plan.map(|plan| plan.duration.as_chrono()).unwrap_or_default(), clock::now() + START_TIMEOUT);
    let [not_after, until] = [not_after, ctx.deadline.unwrap_or(not_after + duration)]
        .map(|at| at.to_rfc3339_opts(SecondsFormat::Millis, true));
    let (max_bytes, milliseconds) =
        (ctx.settings.limits.max_bytes.to_string(), duration.num_milliseconds().to_string());
    let mut arguments = vec!["fill", "--key", &task.name, "--path", MOUNT_PATH, "--max-bytes", &max_bytes];
    arguments.extend(["--not-after", &not_after, "--until", &until, "--for-ms", &milliseconds]);
    arguments.extend(task.arguments.iter().map(String::as_str));
    let mount = VolumeMount { name: task.volume.clone(), mount_path: MOUNT_PATH.into(), ..VolumeMount::default() };
    EphemeralContainer {
        target_container_name: None,
        volume_mounts: Some(vec![mount]),
        ..target.container(&task.name, image, &arguments)
    }
}

async fn add(
    client: &ObjectClient,
    pod: &Pod,
    container: &EphemeralContainer,
    mode: WriteMode,
) -> Result<(), ApiFailure> {
    client
        .patch(PatchKind::Strategic, Some("ephemeralcontainers"), &ephemeral::patch(pod, container), mode)
        .await
        .map(drop)
}

/// Returns the target with its client, or `None` if it no longer exists.
async fn read(ctx: &FaultContext<'_>, entry: &JournalEntry) -> Result<Option<(ObjectClient, Pod)>, ApiFailure> {
    let client = ctx.resolve(&entry.target).await?;
    let pod = client.get().await?.filter(|pod| uid(pod) == entry.target.uid);
    Ok(pod.map(|pod| (client, ephemeral::parse(&pod))))
}

/// Adds the container, and returns its state.
pub(crate) async fn inject(ctx: &FaultContext<'_>, entry: &JournalEntry, task: &FillTask) -> EntryObservation {
    let (client, pod) = match read(ctx, entry).await {
        Ok(Some(found)) => found,
        Ok(None) => return EntryObservation::NotInjected { reason: Reason::NoMatchingTarget, message: missing(entry) },
        Err(failure) => return read_failure(failure),
    };
    let retry = |message: &str| EntryObservation::Retrying { message: message.into() };
    match ephemeral::state(&pod, &task.name) {
        None => start(ctx, &client, &pod, task).await,
        Some(State::Starting) => retry("the ephemeral container is starting"),
        Some(State::Stuck(cause)) => retry(&cause),
        Some(State::Exited { status: ExitStatus::NotStarted, message }) => {
            EntryObservation::NotInjected { reason: Reason::InfrastructureError, message }
        }
        Some(state) => match (filled_at(&client, task).await, state) {
            // The clock of the node can be wrong.
            (Ok(Some(at)), _) => EntryObservation::Injected {
                at: at.clamp(clock::now() - START_TIMEOUT, clock::now()),
                message: String::new(),
            },
            (Ok(None), State::Exited { message, .. }) => {
                EntryObservation::NotInjected { reason: Reason::InfrastructureError, message }
            }
            (Ok(None), _) => retry("the volume is being filled"),
            (Err(failure), _) => read_failure(failure),
        },
    }
}

/// Adds the container. If only the image names the user of the target, first adds one that finds the user.
async fn start(ctx: &FaultContext<'_>, client: &ObjectClient, pod: &Pod, task: &FillTask) -> EntryObservation {
    let retry = |message: &str| EntryObservation::Retrying { message: message.into() };
    let Some((image, target)) = ctx.settings.helper_image.as_deref().zip(Target::find(pod, Some(&task.container)))
    else {
        return EntryObservation::NotInjected { reason: Reason::DeniedByPolicy, message: NO_IMAGE.into() };
    };
    let probe = format!("{}-user", task.name);
    let container = match (ephemeral::state(pod, &probe), target.running_id()) {
        _ if ctx.is_stale() => return retry(TOO_SLOW),
        _ if target.has_stated_user() || target.user().is_some() => manifest(ctx, image, &target, task),
        (None, Some(id)) => target.container(&probe, image, &["find-user", id]),
        (Some(State::Exited { message, .. }), _) => {
            return EntryObservation::NotInjected { reason: Reason::InfrastructureError, message };
        }
        (Some(State::Stuck(cause)), _) => return retry(&cause),
        _ => return retry("an ephemeral container is finding the user of the target"),
    };
    add(client, pod, &container, WriteMode::ShortTimeout)
        .await
        .map_or_else(|failure| injection_failure(&failure), |()| retry("the ephemeral container is starting"))
}

async fn filled_at(client: &ObjectClient, task: &FillTask) -> Result<Option<DateTime<Utc>>, ApiFailure> {
    let params = LogParams { container: Some(task.name.clone()), limit_bytes: Some(1_024), ..LogParams::default() };
    let mut log =
        LogLines::open(&Api::namespaced(client.client.clone(), &client.namespace), &client.name, params, None).await?;
    while let Some((at, line)) = log.next().await? {
        if line == FILLED {
            return Ok(Some(at));
        }
    }
    Ok(None)
}

fn missing(entry: &JournalEntry) -> String {
    format!("{} no longer exists", entry.target.title())
}

/// Returns how the fault ended, or `None` while it exists, and after its duration.
pub(crate) async fn check(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    task: &FillTask,
) -> Result<Option<EntryObservation>, ApiFailure> {
    let pod = read(ctx, entry).await?.map(|(_, pod)| pod).filter(|pod| pod.metadata.deletion_timestamp.is_none());
    Ok(match pod.map(|pod| ephemeral::state(&pod, &task.name)) {
        None => Some(EntryObservation::Ended { by_client: false, message: missing(entry) }),
        Some(Some(State::Exited { status, .. })) if status != ExitStatus::Success => Some(EntryObservation::Ended {
            by_client: true,
            message: format!("the ephemeral container {} was stopped", task.name),
        }),
        Some(_) => None,
    })
}

/// Stops the container, and checks that it has ended.
pub(crate) async fn revert(ctx: &FaultContext<'_>, entry: &JournalEntry, task: &FillTask) -> EntryObservation {
    match try_revert(ctx, entry, task).await {
        Ok(observation) => observation,
        Err(failure) => revert_failure(ctx, &entry.target, &failure).await,
    }
}

async fn try_revert(
    ctx: &FaultContext<'_>,
    entry: &JournalEntry,
    task: &FillTask,
) -> Result<EntryObservation, ApiFailure> {
    let Some((client, pod)) = read(ctx, entry).await? else {
        return Ok(EntryObservation::TargetDeleted { message: missing(entry) });
    };
    let retry = |message: &str| EntryObservation::Retrying { message: message.into() };
    let is_past = |option| {
        ephemeral::option(&pod, &task.name, option)
            .and_then(|it| it.parse::<DateTime<Utc>>().ok())
            .is_some_and(|at| at < clock::now())
    };
    Ok(match ephemeral::state(&pod, &task.name) {
        None if ctx.has_pending_request() => retry("an earlier request may still add the ephemeral container"),
        None => reverted_if_injected(entry, ""),
        Some(State::Stuck(_)) if is_past("--not-after") => reverted_if_injected(entry, ""),
        Some(State::Starting) if is_past("--until") => reverted_if_injected(entry, ""),
        Some(State::Starting | State::Stuck(_)) => retry("the ephemeral container may still start"),
        Some(State::Exited { status: ExitStatus::NotStarted, message }) => {
            EntryObservation::NotInjected { reason: Reason::InfrastructureError, message }
        }
        Some(State::Exited { message, .. }) => EntryObservation::HelperExited {
            at: ephemeral::exited_at(&pod, &task.name).unwrap_or_else(clock::now),
            has_lost_target: false,
            figures: serde_json::from_str(&message).ok(),
        },
        Some(State::Running) => {
            // The container ends by itself after the duration, and each stopper stays in the spec of the pod.
            let is_ending = ctx.deadline.is_some_and(|at| (at..at + TimeDelta::seconds(5)).contains(&clock::now()));
            if let Some(stopper) = ephemeral::stopper(&pod, &task.name).filter(|_| !is_ending) {
                add(&client, &pod, &stopper, WriteMode::Normal).await?;
            }
            retry("the ephemeral container is ending")
        }
    })
}
