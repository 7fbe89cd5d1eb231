//! Checks whether a fault has its effect, and whether the system has recovered from it.
//!
//! This folder may use the context of a fault, and read what the ways to [`revert`](super::revert) know. It changes nothing in a cluster.

pub(crate) mod probe;
pub(crate) mod shutdown;

use std::time::{Duration, Instant};

use chrono::{DateTime, Utc};
use kube::api::ListParams;
use serde_json::Value;

use super::{FaultContext, InjectionError, as_permission, require_permissions};
use crate::{connection::empty_response, faults::mechanisms::rollback::is_unobserved};
use probe::Absence;
use shutdown::check_shutdowns;
use soak_api::{
    Reason,
    spec::step::ResourceRef,
    status::injection::{JournalEntry, ObjectRef},
};
use soak_expr::Scope;
use soak_limits::{clock, memory};
use soak_net::cluster::{
    error::{ApiFailure, Class},
    object::ObjectClient,
    watches::{Lease, Lookup},
};
use soak_plan::{
    injection::SystemState,
    permissions::kinds::WATCH_HEALTH,
    protocol::{injection::RecoveryState, observations::CATCH_UP_TIME},
};

/// Time for which a system must be healthy if it was never unhealthy after the fault. Its controller may not have noticed the fault yet.
const MIN_HEALTHY_TIME: Duration = Duration::from_secs(3);

/// Duration above which a read of the object counts as hanging.
const SLOW_READ: Duration = Duration::from_secs(4);

/// Maximum age of a health check. The operator repeats an older check, because a target may have stopped since then.
const MAX_HEALTH_AGE: Duration = Duration::from_secs(1);

/// State between two checks. If it is lost, the system must be healthy for [`MIN_HEALTHY_TIME`] again.
#[derive(Default)]
pub struct RecoveryWatch {
    lease: Option<Lease>,
    effect_lease: Option<Lease>,
    started_at: Option<DateTime<Utc>>,
    unhealthy_at: Option<DateTime<Utc>>,
    healthy_since: Option<(Instant, DateTime<Utc>)>,
    /// Latest time at which a target may still have been shutting down.
    stopping_at: Option<Instant>,
    have_targets_stopped: bool,
}

impl RecoveryWatch {
    /// Clears the time since which the system is healthy. Keeps the observation that the system was unhealthy.
    pub const fn forget_health(&mut self) {
        self.healthy_since = None;
        self.have_targets_stopped = false;
    }
}

pub(super) async fn resolve(ctx: &FaultContext<'_>, resource: &ResourceRef) -> Result<ObjectClient, ApiFailure> {
    let reference = ObjectRef {
        api_version: resource.api_version.clone(),
        kind: resource.kind.clone(),
        namespace: resource.namespace.clone().unwrap_or_default(),
        name: resource.name.clone(),
        uid: String::new(),
    };
    ctx.resolve(&reference).await
}

/// Checks that the objects that show the effect and the recovery can be read. Otherwise, every system would count as not recovered.
pub(super) async fn check_objects(ctx: &FaultContext<'_>) -> Result<(), InjectionError> {
    let Some(plan) = ctx.plan else { return Ok(()) };
    check_access(ctx, plan.effect.as_ref(), "spec.effect").await?;
    check_access(ctx, plan.recovery.as_ref(), "spec.recovery").await?;
    check_effect_probe(ctx, plan.effect.as_ref()).await?;
    check_effect_object(ctx, plan.effect.as_ref()).await
}

/// Returns an error if the probe of `spec.effect` gets no response and the condition is therefore already true. A misspelled host can
/// cause this.
async fn check_effect_probe(ctx: &FaultContext<'_>, effect: Option<&SystemState>) -> Result<(), InjectionError> {
    let Some(plan) = effect.and_then(|it| it.probe.as_ref()) else {
        return Ok(());
    };
    let scope = Scope::new().with("object", Value::Null);
    let reads_object = plan.probe.body.iter().chain([&plan.probe.url]).any(|text| text.contains("${"));
    if reads_object || plan.success_condition.evaluate(&scope.clone().with("response", empty_response(""))) != Ok(true)
    {
        return Ok(());
    }
    probe::send_probe(ctx, plan, scope, Absence::Fails).await.map(drop).map_err(|error| {
        let message = format!("spec.effect.probe gets no response even without the fault: {error}");
        InjectionError::Temporary { reason: Reason::ConnectionFailed, message }
    })
}

/// Returns an error if the object of `spec.effect` does not exist and the condition is therefore already true. A misspelled name can cause
/// this.
async fn check_effect_object(ctx: &FaultContext<'_>, effect: Option<&SystemState>) -> Result<(), InjectionError> {
    let Some((resource, condition)) = effect.and_then(|effect| effect.object_condition.as_ref()) else { return Ok(()) };
    if condition.evaluate(&Scope::new().with("object", Value::Null)) != Ok(true) {
        return Ok(());
    }
    let Ok(target) = resolve(ctx, resource).await else { return Ok(()) };
    let named = ListParams::default().fields(&format!("metadata.name={}", target.name));
    if !target.api().list_metadata(&named).await.map_err(ApiFailure::from)?.items.is_empty() {
        return Ok(());
    }
    let name = target.display_name();
    let message = format!("spec.effect.objectRef: {name} does not exist, so the condition is true without the fault");
    Err(InjectionError::permanent(Reason::NotFound, message))
}

async fn check_access(ctx: &FaultContext<'_>, state: Option<&SystemState>, field: &str) -> Result<(), InjectionError> {
    let Some((resource, _)) = state.and_then(|state| state.object_condition.as_ref()) else { return Ok(()) };
    // The fault can create the kind.
    let Ok(target) = resolve(ctx, resource).await else { return Ok(()) };
    let permissions = WATCH_HEALTH.permissions(&as_permission(&target));
    require_permissions(ctx, &target.client, &permissions, &format!(" for {field}")).await
}

/// Returns whether the condition in `spec.effect` is true, or `None` if that is not known yet.
pub async fn check_effect(ctx: &FaultContext<'_>, watch: &mut RecoveryWatch) -> Option<bool> {
    let Some(effect) = ctx.plan.and_then(|plan| plan.effect.as_ref()) else { return Some(false) };
    check_conditions(ctx, effect, &mut watch.effect_lease, Absence::IsEvaluated).await.transpose().map(|it| it.is_ok())
}

/// Returns whether the system has recovered.
pub async fn check_recovery(
    ctx: &FaultContext<'_>,
    journal: &[JournalEntry],
    watch: &mut RecoveryWatch,
) -> RecoveryState {
    let Some(recovery) = ctx.plan.and_then(|plan| plan.recovery.as_ref()) else { return RecoveryState::Unknown };
    if let Some((resource, _)) = &recovery.object_condition
        && let Err(state) = refresh_object(ctx, resource, watch).await
    {
        return state;
    }
    let started_at = *watch.started_at.get_or_insert_with(clock::now);
    let problem = match check_conditions(ctx, recovery, &mut watch.lease, Absence::Fails).await {
        Ok(None) if clock::now() < started_at + SLOW_READ => return RecoveryState::Unknown,
        Ok(None) => {
            return RecoveryState::Unreadable { message: "the API server has not returned the object yet".into() };
        }
        Ok(Some(())) => None,
        Err(message) => Some(message),
    };
    if let Some(message) = problem {
        watch.healthy_since = None;
        match watch.lease.as_ref().map(Lease::lookup) {
            // The direct read has succeeded, so a transient failure affects only the watch.
            Some(Lookup::Failed { reason, transient, .. }) if transient || reason == Reason::PermissionDenied => {
                return RecoveryState::Unreadable { message };
            }
            Some(Lookup::Failed { .. }) => {}
            _ => watch.unhealthy_at = Some(clock::now()),
        }
        return RecoveryState::Unhealthy { message };
    }
    let (since, at) = *watch.healthy_since.get_or_insert_with(|| (Instant::now(), clock::now()));
    // A healthy system can still fail when a target stops.
    if !watch.have_targets_stopped {
        let has_reacted = watch.unhealthy_at.is_some() || ctx.plan.is_some_and(|plan| plan.effect.is_some());
        let requested_at = Instant::now();
        let shutdown = check_shutdowns(ctx, recovery, journal, has_reacted).await;
        if shutdown.is_some() || watch.stopping_at.is_some() || requested_at.elapsed() > MAX_HEALTH_AGE {
            watch.stopping_at = Some(Instant::now());
        }
        if let Some(state) = shutdown {
            return state;
        }
        watch.have_targets_stopped = true;
    }
    let unconfirmed_since = watch.unhealthy_at.is_none().then_some(since).max(watch.stopping_at);
    if unconfirmed_since.is_none_or(|since| since.elapsed() >= MIN_HEALTHY_TIME) {
        RecoveryState::Healthy { at, unhealthy_at: watch.unhealthy_at }
    } else {
        RecoveryState::Unconfirmed { message: "the system is healthy; checking whether it stays healthy".into() }
    }
}

/// Reads the object directly if its watch may be outdated.
///
/// # Errors
///
/// Returns the state of the recovery if the current object is unknown.
async fn refresh_object(
    ctx: &FaultContext<'_>,
    resource: &ResourceRef,
    watch: &mut RecoveryWatch,
) -> Result<(), RecoveryState> {
    let is_outdated = watch.lease.as_ref().is_some_and(Lease::is_outdated);
    // During and after an outage, the watch can have an old object. The operator notices an outage of another cluster only later.
    let may_be_outdated = is_outdated
        || ctx.cluster.is_remote
        || ctx.cluster.pods.interrupted_at().is_some_and(|at| clock::now() < at + CATCH_UP_TIME);
    if !may_be_outdated {
        return Ok(());
    }
    let requested_at = Instant::now();
    let result = async { resolve(ctx, resource).await?.refresh().await }.await;
    // A cluster that hangs counts as unreachable, and the fault may have caused the hang.
    let has_hung = ctx.cluster.is_remote && requested_at.elapsed() > SLOW_READ;
    if has_hung {
        (watch.healthy_since, watch.unhealthy_at) = (None, Some(clock::now()));
    }
    let is_gateway_denial = result.as_ref().is_err_and(ApiFailure::is_gateway_denial);
    let Err(ApiFailure { class, message, ambiguous }) = result else { return Ok(()) };
    ctx.cluster.check_connection();
    match class {
        Class::Forbidden | Class::AdmissionDenied => Err(RecoveryState::Unreadable { message }),
        Class::Transient if is_gateway_denial || !ctx.cluster.is_remote => Err(RecoveryState::Unreadable { message }),
        // A server that throttles new requests still serves its watches.
        Class::Transient if !(is_outdated || ambiguous || has_hung) => Ok(()),
        _ => Err(RecoveryState::Unhealthy { message }),
    }
}

/// Returns `Some` if the system has the state, and `None` if that is not known yet.
///
/// # Errors
///
/// Returns the reason why the system doesn't have the state.
async fn check_conditions(
    ctx: &FaultContext<'_>,
    state: &SystemState,
    lease: &mut Option<Lease>,
    absence: Absence,
) -> Result<Option<()>, String> {
    let mut scope = Scope::new().with("object", Value::Null);
    if let Some((resource, condition)) = &state.object_condition {
        // The lease ends when the operator reconnects to the cluster.
        if !lease.as_ref().is_some_and(Lease::is_alive) {
            let target = resolve(ctx, resource).await.map_err(|failure| failure.message)?;
            let (account, run) = (ctx.injection.account(), ctx.injection.run_ref());
            let new = ctx.cluster.watches.lease(&account, &target.kind, &target.namespace, &target.name, run);
            *lease = Some(new.map_err(|failure| failure.message)?);
        }
        let Some(lease) = &*lease else { return Ok(None) };
        // The object and its copy for expressions exist until the probe has ended.
        memory::reserve(2 * lease.object_bytes()).await.map_err(|error| error.to_string())?;
        let object = match lease.lookup() {
            Lookup::Syncing => return Ok(None),
            Lookup::Absent if absence == Absence::IsEvaluated => Value::Null,
            Lookup::Absent => return Err(format!("{} {} does not exist", resource.kind, resource.name)),
            Lookup::Present(object) => serde_json::to_value(&*object).unwrap_or_default(),
            Lookup::Failed { message, .. } => return Err(message),
        };
        // After a patch, `ready` is false until the object's controller observes the new generation. This delay is not an effect.
        if absence == Absence::IsEvaluated && condition.checks_readiness() && is_unobserved(&object) {
            return Ok(None);
        }
        scope.set("object", object);
        match condition.evaluate(&scope) {
            Ok(true) => {}
            Ok(false) => return Err(format!("`{}` is not true yet", condition.source())),
            Err(error) => return Err(error.to_string()),
        }
    }
    if let Some(plan) = &state.probe {
        match probe::send_probe(ctx, plan, scope, absence).await {
            Ok(true) => {}
            Ok(false) => return Err(format!("`{}` is not true yet", plan.success_condition.source())),
            Err(message) => return Err(message),
        }
    }
    Ok(Some(()))
}
