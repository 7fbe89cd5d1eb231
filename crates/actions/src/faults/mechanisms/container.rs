//! Runs the ephemeral container of a fault. The fault ends with this container, for whatever reason that ends.

use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use k8s_openapi::api::core::v1::{EphemeralContainer, Pod};
use kube::{Api, api::LogParams};

use crate::{
    ephemeral::{self, State},
    faults::{FaultContext, TOO_SLOW, injection_failure, read_failure, revert_failure, reverted_if_injected},
    log_lines::LogLines,
};
use soak_api::{Reason, records::digest, status::injection::JournalEntry};
use soak_helper::ExitStatus;
use soak_limits::clock;
use soak_net::cluster::{
    error::ApiFailure,
    kinds::uid,
    object::{ObjectClient, PatchKind, WriteMode},
};
use soak_plan::protocol::injection::EntryObservation;

/// Time after its creation in which the container can start the fault.
const START_TIMEOUT: TimeDelta = TimeDelta::seconds(45);
/// Time that another container needs to stop this one.
const STOP_TIME: TimeDelta = TimeDelta::seconds(1);
/// Time within which the status of the pod usually shows that a container has exited.
const EXIT_TIME: TimeDelta = TimeDelta::seconds(10);
pub(crate) const NO_IMAGE: &str =
    "this fault needs the operator's image; the administrator can set it with --helper-image";

/// Program of the operator's image that keeps a fault active.
pub(crate) trait Program {
    /// Line with which the program says that the fault is active.
    const ACTIVE_LINE: &str;
    /// Message until then.
    const STARTING: &str;

    /// Returns the name of the container.
    fn name(&self) -> &str;

    /// Returns the next container that the pod needs, or the state of the fault if it needs no more.
    fn next_container(
        &self,
        ctx: &FaultContext<'_>,
        image: &str,
        pod: &Pod,
    ) -> Result<EphemeralContainer, EntryObservation>;
}

/// Returns the name of the container for the target with an index.
pub(crate) fn name(ctx: &FaultContext<'_>, prefix: &str, index: usize) -> String {
    let id = digest(&ctx.injection.uid);
    format!("{prefix}{}-{index}", &id[id.len() - 8..])
}

/// Returns the arguments with which a program ends on time without the operator.
pub(super) fn time_arguments(ctx: &FaultContext<'_>) -> [String; 6] {
    let duration = ctx.plan.map_or_default(|plan| plan.duration.as_chrono());
    let not_after = clock::now() + START_TIMEOUT;
    let [not_after, until] = [not_after, ctx.deadline.unwrap_or(not_after + duration)]
        .map(|at| at.to_rfc3339_opts(SecondsFormat::Millis, true));
    [
        "--not-after".into(),
        not_after,
        "--until".into(),
        until,
        "--for-ms".into(),
        duration.num_milliseconds().to_string(),
    ]
}

pub(super) async fn add(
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
pub(crate) async fn inject<P: Program>(ctx: &FaultContext<'_>, entry: &JournalEntry, program: &P) -> EntryObservation {
    let (client, pod) = match read(ctx, entry).await {
        Ok(Some(found)) => found,
        Ok(None) => return EntryObservation::NotInjected { reason: Reason::NoMatchingTarget, message: missing(entry) },
        Err(failure) => return read_failure(failure),
    };
    let retry = |message: &str| EntryObservation::Retrying { message: message.into() };
    match ephemeral::state(&pod, program.name()) {
        None => start(ctx, &client, &pod, program).await,
        Some(State::Starting) => retry("the ephemeral container is starting"),
        Some(State::Stuck(cause)) => retry(&cause),
        Some(State::Exited { status: ExitStatus::NotStarted, message }) => {
            EntryObservation::NotInjected { reason: Reason::InfrastructureError, message }
        }
        Some(state) => match (logged_at(&client, program.name(), P::ACTIVE_LINE).await, state) {
            // The clock of the node can be wrong.
            (Ok(Some(at)), _) => EntryObservation::Injected {
                at: at.clamp(clock::now() - START_TIMEOUT, clock::now()),
                message: String::new(),
            },
            (Ok(None), State::Exited { message, .. }) => {
                EntryObservation::NotInjected { reason: Reason::InfrastructureError, message }
            }
            (Ok(None), _) => retry(P::STARTING),
            (Err(failure), _) => read_failure(failure),
        },
    }
}

async fn start(ctx: &FaultContext<'_>, client: &ObjectClient, pod: &Pod, program: &impl Program) -> EntryObservation {
    let Some(image) = ctx.settings.helper_image.as_deref() else {
        return EntryObservation::NotInjected { reason: Reason::DeniedByPolicy, message: NO_IMAGE.into() };
    };
    if ctx.is_stale() {
        return EntryObservation::Retrying { message: TOO_SLOW.into() };
    }
    let container = match program.next_container(ctx, image, pod) {
        Ok(container) => container,
        Err(observation) => return observation,
    };
    match add(client, pod, &container, WriteMode::ShortTimeout).await {
        Ok(()) => EntryObservation::Retrying { message: "the ephemeral container is starting".into() },
        Err(failure) => injection_failure(&failure),
    }
}

async fn logged_at(client: &ObjectClient, name: &str, expected: &str) -> Result<Option<DateTime<Utc>>, ApiFailure> {
    let params = LogParams { container: Some(name.into()), limit_bytes: Some(1_024), ..LogParams::default() };
    let mut log =
        LogLines::open(&Api::namespaced(client.client.clone(), &client.namespace), &client.name, params, None).await?;
    while let Some((at, line)) = log.next().await? {
        if line == expected {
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
    name: &str,
) -> Result<Option<EntryObservation>, ApiFailure> {
    let pod = read(ctx, entry).await?.map(|(_, pod)| pod).filter(|pod| pod.metadata.deletion_timestamp.is_none());
    Ok(match pod.map(|pod| ephemeral::state(&pod, name)) {
        None => Some(EntryObservation::Ended { by_client: false, message: missing(entry) }),
        Some(Some(State::Exited { status, .. })) if status != ExitStatus::Success => Some(EntryObservation::Ended {
            by_client: true,
            message: format!("the ephemeral container {name} was stopped"),
        }),
        Some(_) => None,
    })
}

/// Stops the container, and checks that it has ended.
pub(crate) async fn revert(ctx: &FaultContext<'_>, entry: &JournalEntry, name: &str) -> EntryObservation {
    match try_revert(ctx, entry, name).await {
        Ok(observation) => observation,
        Err(failure) => revert_failure(ctx, &entry.target, &failure).await,
    }
}

async fn try_revert(ctx: &FaultContext<'_>, entry: &JournalEntry, name: &str) -> Result<EntryObservation, ApiFailure> {
    let Some((client, pod)) = read(ctx, entry).await? else {
        return Ok(EntryObservation::TargetDeleted { message: missing(entry) });
    };
    let retry = |message: &str| EntryObservation::Retrying { message: message.into() };
    let is_past = |option| {
        ephemeral::option(&pod, name, option)
            .and_then(|it| it.parse::<DateTime<Utc>>().ok())
            .is_some_and(|at| at < clock::now())
    };
    Ok(match ephemeral::state(&pod, name) {
        None if ctx.has_pending_request() => retry("an earlier request may still add the ephemeral container"),
        None => reverted_if_injected(entry, ""),
        Some(State::Stuck(_)) if is_past("--not-after") => reverted_if_injected(entry, ""),
        Some(State::Starting) if is_past("--until") => reverted_if_injected(entry, ""),
        Some(State::Starting | State::Stuck(_)) => retry("the ephemeral container may still start"),
        Some(State::Exited { status: ExitStatus::NotStarted, message }) => {
            EntryObservation::NotInjected { reason: Reason::InfrastructureError, message }
        }
        Some(State::Exited { status, message }) => EntryObservation::HelperExited {
            at: ephemeral::exited_at(&pod, name).unwrap_or_else(clock::now),
            has_lost_target: pod.metadata.deletion_timestamp.is_some() && status != ExitStatus::Success,
            figures: serde_json::from_str(&message).ok(),
        },
        Some(State::Running) => {
            // The container ends by itself after the duration, and each stopper stays in the spec of the pod.
            let end = entry.injected_at.zip(ctx.plan).map(|(start, plan)| start + plan.duration.as_chrono());
            let is_ending = end.is_some_and(|at| (at - STOP_TIME..at + EXIT_TIME).contains(&clock::now()));
            if !is_ending && let Some(stopper) = ephemeral::stopper(&pod, name) {
                add(&client, &pod, &stopper, WriteMode::Normal).await?;
            }
            retry("the ephemeral container is ending")
        }
    })
}
