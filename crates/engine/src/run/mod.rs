//! State machine of a run, from validation through setup, cycles and cleanup to the verdict.
//!
//! Transitions of `status.phase` (S2):
//!
//! | from | to |
//! | --- | --- |
//! | Pending | Validating, and its next phases if one decision passes through it |
//! | Validating | `SettingUp`, Running, Succeeded (dry run), Failed, Aborted |
//! | `SettingUp` | Running, `CleaningUp` and all final phases |
//! | Running | `CoolingDown`, Running, `CleaningUp` and all final phases |
//! | `CoolingDown` | Running, `CleaningUp` and all final phases |
//! | `CleaningUp` | Succeeded, Failed, Inconclusive, Aborted |
//! | all final phases | Pending, only if `spec.rerunToken` changes |
//!
//! This folder may use the verdict, the loads, the monitors and the time.

mod claims;
pub(crate) mod clusters;
pub(crate) mod conditions;
mod ending;
pub(crate) mod hold;
pub(crate) mod mutex;
pub(crate) mod notifications;
pub(crate) mod objects;
pub(crate) mod phase;
pub(crate) mod planning;
pub(crate) mod records;
pub(crate) mod section;
pub(crate) mod step;
mod stored_repairs;
pub(crate) mod stored_times;
pub(crate) mod totals;

use chrono::{DateTime, TimeDelta, Utc};

use super::{Context, loads, monitor};
use crate::{
    busy_node::Overloads,
    evidence::{self, changes::Disturbances},
    terminate,
    time::clock_skew,
    verdict::{
        checks::{self, leaks},
        findings,
    },
};
use ending::{check_completion, check_interruption, finish, store_summary_and_finish};
use soak_api::{
    Reason, RunState,
    checkpoint::{MutexStatus, RunPhase, SectionKind},
    names::{self, condition_type, event},
    spec::{soakrun::SuspendedTimePolicy, step::DeleteAfter},
    status::test_plan::TestPlan,
};
use soak_plan::{Effect, ObjectEvent, ObjectEventType, Plan, PlanError, Validation};

/// Time that a run waits for missing permissions, service accounts and custom resource definitions. After it, the run fails.
const VALIDATION_TIMEOUT: TimeDelta = TimeDelta::minutes(5);
/// Interval in which a missing template is read again.
const TEMPLATE_CHECK_INTERVAL: TimeDelta = TimeDelta::seconds(3);
/// Interval in which a new run attempt checks whether the pods of the previous one have terminated.
const POD_CHECK_INTERVAL: TimeDelta = TimeDelta::seconds(30);
/// Maximum number of state changes in one decision. Cycles that take no time would otherwise never end it.
const MAX_ADVANCES: usize = 64;

/// Advances a run until it waits for an observation or a time.
pub(super) fn advance(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) {
    // The run attempt may have waited for its template.
    let (attempt, had_spec) = (status.attempt, !status.spec_digest.is_empty());
    if !prepare_attempt(&plan.digest, status, context) {
        return;
    }
    if status.attempt != attempt || !had_spec {
        let annotations = context.run.metadata.annotations.clone().unwrap_or_default();
        let planned = context.observations.test_plan.clone().or(status.test_plan.take());
        status.test_plan = TestPlan::for_run(planned, &annotations);
        status.roles.clone_from(&plan.clusters.roles);
        status.monitors_with_default_policy =
            plan.monitors.iter().filter(|it| it.has_default_policy).map(|it| it.name.clone()).collect();
    }
    if status.attempt != attempt && attempt > 0 {
        // The observations belong to the previous run attempt.
        status.phase = RunPhase::Validating;
        context.request(Effect::Validate);
        return conditions::update(Some(plan), status, context);
    }
    stored_repairs::complete(plan, status);
    stored_times::correct(plan, status, context.now);
    clusters::update_status(plan, status, context);
    let stored_alerts = status.alerts.clone();
    context.overloads = Overloads::find(plan, status, context);
    context.disturbances = Disturbances::find(plan, status, context);
    monitor::advance(plan, status, context);
    checks::restore_samples(plan, status, context);
    let pending = status.records.pending_upload.len();
    records::remove_uploaded(status, context);
    for round in 0..=MAX_ADVANCES {
        let before = status.clone();
        advance_once(plan, status, context);
        if *status == before {
            break;
        }
        if round == MAX_ADVANCES {
            context.wake(context.now);
        }
    }
    if status.termination.is_none() {
        // This costs no extra write, because the operator already writes the status when an alert changes, and periodically to measure
        // downtime.
        let is_due = status.alerts != stored_alerts;
        if is_due {
            monitor::store_samples(plan, context.now, status, context);
        }
        checks::store_samples(plan, is_due, status, context);
    }
    records::upload_pending(pending, status, context);
    objects::delete_obsolete_pods(status, context);
    objects::stop_leftover_containers(status, context);
    drop_outdated_effects(status, context);
    findings::update(plan, status, context);
    if ending::find_stopping(plan, status).is_some() {
        context.wake(context.now);
    }
    conditions::update(Some(plan), status, context);
}

/// Fails a run whose spec is invalid. If the run has started with another spec, its cleanup does not run, because the operator no
/// longer knows that spec.
pub(super) fn reject_spec(error: &PlanError, status: &mut RunState, context: &mut Context<'_>) {
    if !prepare_attempt("", status, context) {
        return;
    }
    if status.termination.is_none() {
        terminate(status, Reason::InvalidSpec, &error.to_string(), context);
    }
    finish(RunPhase::Failed, status, context);
    objects::delete_obsolete_pods(status, context);
    conditions::update(None, status, context);
}

/// Keeps a run waiting for its template, which users can create after the run.
pub(super) fn wait_for_template(missing: &ObjectEvent, status: &mut RunState, context: &mut Context<'_>) {
    if status.started_at.is_some() && !status.phase.is_final() {
        // The active run attempt can't continue without its spec.
        return reject_spec(&PlanError::new("spec.templateRef", missing.message.as_str()), status, context);
    }
    if !prepare_attempt("", status, context) {
        return;
    }
    status.phase = RunPhase::Validating;
    check_interruption("", status, context);
    if status.termination.is_some() {
        store_summary_and_finish(status, context);
    } else if !has_waited_too_long(&missing.reason.as_str().into(), &missing.message, status, context) {
        context.wake(context.now + TEMPLATE_CHECK_INTERVAL);
    }
    conditions::update(None, status, context);
}

/// Fails a run whose checkpoint can't be read. The run must not start again, because some of its steps may have run.
pub(super) fn fail_unreadable(status: &mut RunState, context: &mut Context<'_>) {
    status.checkpoint_error = None;
    let (label, uid) = (names::label::RUN_UID, context.run.metadata.uid.as_deref().unwrap_or_default());
    let message = format!(
        "status.checkpoint is missing or damaged, so the run can't continue and its cleanup did not run; list the objects that its \
         steps may have left with the label selector {label}={uid}"
    );
    terminate(status, Reason::CheckpointUnreadable, &message, context);
    finish(RunPhase::Failed, status, context);
    objects::delete_obsolete_pods(status, context);
    conditions::update(None, status, context);
}

/// Starts a run attempt, or advances a finished one. Returns whether the run attempt is active.
fn prepare_attempt(digest: &str, status: &mut RunState, context: &mut Context<'_>) -> bool {
    let spec = &context.run.spec;
    let has_finalizer = context.run.metadata.finalizers.iter().flatten().any(|it| it == names::FINALIZER);
    if status.phase.is_final() {
        if status.rerun_token == spec.rerun_token || context.is_deleting() {
            advance_finished(status, has_finalizer, context);
            return false;
        }
        if !has_finalizer {
            // The status shows the result of the previous attempt until the next one can start.
            context.request(Effect::AddFinalizer);
            return false;
        }
        // The run still holds the mutex if the previous attempt was active until now.
        let mutex = status.mutex.take().map(|mutex| MutexStatus { acquired_at: None, holder: None, ..mutex });
        // The next attempt may have no monitors or no object store.
        let mut conditions = std::mem::take(&mut status.conditions);
        conditions.retain(|it| ![condition_type::ALERTING, condition_type::RECORDS_STORED].contains(&&*it.type_));
        let has_earlier_fault = status.has_left_fault();
        *status = RunState { attempt: status.attempt, conditions, mutex, has_earlier_fault, ..RunState::default() };
    }
    if context.is_deleting() && (!has_finalizer || status.started_at.is_none()) {
        // The run has changed nothing in a cluster, so no cleanup is needed.
        if has_finalizer && mutex::release(status, context) {
            context.request(Effect::RemoveFinalizer);
        }
        return false;
    }
    if !has_finalizer {
        context.request(Effect::AddFinalizer);
        return false;
    }
    if status.queued_at.is_none() {
        status.attempt += 1;
        status.rerun_token.clone_from(&spec.rerun_token);
        status.queued_at = Some(context.now);
    }
    // The admission policy has kept the spec of an earlier release unchanged.
    if status.spec_digest.is_empty() || status.has_earlier_digest && !digest.is_empty() {
        digest.clone_into(&mut status.spec_digest);
        status.has_earlier_digest = false;
    }
    true
}

/// Deletes the pods of a finished run and sends its notifications, then removes its finalizer. Deletes the run after its TTL.
fn advance_finished(status: &RunState, has_finalizer: bool, context: &mut Context<'_>) {
    objects::delete_obsolete_pods(status, context);
    let is_notified = !has_finalizer || notifications::are_finished(status, context);
    let holds_mutex = status.mutex.is_some() && objects::has_pods(status, context);
    let is_clean = !has_finalizer
        || (!holds_mutex && mutex::release(status, context) && !objects::has_remaining_pods(status, context));
    if has_finalizer && is_clean && is_notified {
        context.request(Effect::RemoveFinalizer);
    }
    if let (Some(ttl), Some(finished)) = (context.run.spec.ttl_after_finished, status.finished_at)
        && !context.is_deleting()
        && is_notified
        && !status.has_left_fault()
        && !checks::baseline::is_needed_by_schedule(context.run, status)
        && context.has_reached(finished + ttl.as_chrono())
    {
        context.request(Effect::DeleteRun);
    }
}

/// Makes at most one step forward. [`advance`] repeats it until the status no longer changes.
fn advance_once(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) {
    update_suspension(status, context);
    if status.termination.is_none() {
        check_interruption(&plan.digest, status, context);
        ending::check_findings(plan, status, context);
    }
    if !status.validated && status.termination.is_none() {
        return validate(status, context);
    }
    let mut counted = loads::advance(plan, status, context);
    if phase::repair::has_left_system_broken(status) {
        counted.iter_mut().for_each(loads::Counted::clear);
    }
    checks::add_recent(plan, &counted, status, context);
    monitor::builds::advance(plan, status, context);
    evidence::check(plan, status, context);
    checks::release::versions::advance(plan, status, context);
    if leaks::residues::advance(plan, status, context) {
        // The cycle of an adaptive fault can be the only one, so its end would be late.
        status.checks.get_or_insert_default();
        checks::update_results(plan, status, context);
    }
    context.prolongs_pause = checks::cpu::spin::prolongs_pause(plan, status, context);
    if status.current_section.is_some() {
        check_active_deadline(plan, status, context);
        return section::advance(plan, status, context);
    }
    if status.hold.is_some() {
        if status.suspended_at.is_some() {
            status.phase = RunPhase::CoolingDown;
            return check_active_deadline(plan, status, context);
        }
        if !objects::delete_tracked(&[DeleteAfter::Phase, DeleteAfter::Cycle], status, context) {
            return;
        }
        status.hold = None;
    }
    if status.started_at.is_none() {
        if status.termination.is_some() {
            return store_summary_and_finish(status, context);
        }
        if status.suspended_at.is_some() {
            return;
        }
        if objects::earlier_pod(status, context).is_some() {
            // The end of the pod is an event, but its node can be lost.
            return context.wake(context.now + POD_CHECK_INTERVAL);
        }
        if !mutex::acquire(plan.mutex.as_ref(), status, context) {
            return;
        }
        status.started_at = Some(context.now);
        status.not_tested.clone_from(&plan.criteria.not_tested);
        context.emit_event(ObjectEventType::Normal, event::RUN_STARTED, "Run started");
        for warning in plan.criteria.warnings() {
            context.emit_event(ObjectEventType::Warning, event::AMBIGUOUS_THRESHOLD, warning.to_string());
        }
    }
    if status.termination.is_none() && !status.setup_completed {
        if plan.setup.is_some() {
            status.phase = RunPhase::SettingUp;
            return section::start(plan, SectionKind::Setup, 0, status, context);
        }
        status.setup_completed = true;
    }
    if status.termination.is_none() {
        // A run whose last cycle has finished in time is not late.
        check_completion(plan, status, context);
        if loads::are_finishing(status)
            || status.termination.is_none() && leaks::calm_end::awaited_until(status).is_some()
        {
            return;
        }
        check_active_deadline(plan, status, context);
    }
    if status.termination.is_none() {
        return start_next_cycle(plan, status, context);
    }
    if !loads::have_stopped(status) {
        // The cleanup can remove the system under test, and the summary needs the last results.
        return;
    }
    if !status.cleanup_completed {
        status.phase = RunPhase::CleaningUp;
        status.next_cycle_at = None;
        if plan.cleanup.is_some() {
            return section::start(plan, SectionKind::Cleanup, 0, status, context);
        }
        status.cleanup_completed = true;
    }
    if !objects::delete_tracked(&[DeleteAfter::Phase, DeleteAfter::Cycle, DeleteAfter::Run], status, context) {
        return;
    }
    store_summary_and_finish(status, context);
}

/// Suspends or resumes the run as requested by `spec.suspend` and `spec.holdOnFailure`. Extends deadlines by the suspended time.
fn update_suspension(status: &mut RunState, context: &mut Context<'_>) {
    let should_suspend = status.termination.is_none() && (hold::is_active(status, context) || context.run.spec.suspend);
    match status.suspended_at {
        None if should_suspend => {
            status.suspended_at = Some(context.now);
            let (reason, message) = match hold::describe(status, context.run) {
                Some(message) => (event::HELD_ON_FAILURE, message),
                None => (event::SUSPENDED, "No new steps start until spec.suspend is unset".to_owned()),
            };
            context.emit_event(ObjectEventType::Normal, reason, message);
        }
        Some(since) if !should_suspend => {
            let pause = (context.now - since).max(TimeDelta::zero());
            status.suspended_at = None;
            status.suspended_milliseconds += pause.num_milliseconds();
            if let Some(section) = &mut status.current_section {
                section.deadline += pause;
                if let Some(phase) = section.phases.last_mut() {
                    phase.deadline.iter_mut().for_each(|deadline| *deadline += pause);
                    if phase.steps.iter().all(|step| step.started_at.is_none()) {
                        // The `initialDelay` of injections starts with the first step.
                        phase.started_at = phase.started_at.max(context.now);
                    }
                    // A blocked step did not try to start.
                    let blocked = phase.steps.iter_mut().filter_map(|step| step.blocked_at.as_mut());
                    blocked.for_each(|at| *at = (*at + pause).min(context.now));
                }
            }
            context.emit_event(ObjectEventType::Normal, event::RESUMED, "Run resumed");
        }
        _ => {}
    }
}

/// Ends the run if it has been active for too long.
fn check_active_deadline(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) {
    if status.termination.is_none()
        && let (Some(limit), Some(deadline)) = (plan.active_deadline, active_deadline(plan, status, context))
        && context.has_reached(deadline)
    {
        let message = format!("the run was active for longer than its activeDeadline of {limit}");
        terminate(status, Reason::DeadlineExceeded, &message, context);
    }
}

/// Returns the time at which the run fails, unless it is suspended until then and `suspendedTimePolicy` is `Exclude`.
pub(super) fn active_deadline(plan: &Plan, status: &RunState, context: &Context<'_>) -> Option<DateTime<Utc>> {
    Some(status.started_at? + plan.active_deadline?.as_chrono() + excluded_time(status, context))
}

/// Returns the suspended time that doesn't count towards the limits of the run.
fn excluded_time(status: &RunState, context: &Context<'_>) -> TimeDelta {
    match context.run.spec.suspended_time_policy {
        SuspendedTimePolicy::Include => TimeDelta::zero(),
        SuspendedTimePolicy::Exclude => {
            let now = status.suspended_at.map_or(TimeDelta::zero(), |since| context.now - since);
            TimeDelta::milliseconds(status.suspended_milliseconds) + now
        }
    }
}

fn validate(status: &mut RunState, context: &mut Context<'_>) {
    status.phase = RunPhase::Validating;
    match context.observations.validation.clone() {
        None => context.request(Effect::Validate),
        Some(accepted @ (Validation::Accepted | Validation::AcceptedWithBaseline(_))) => {
            if let Validation::AcceptedWithBaseline(baseline) = accepted {
                status.checks.get_or_insert_default().baseline = *baseline;
            }
            status.validated = true;
            if context.run.spec.dry_run {
                terminate(
                    status,
                    Reason::DryRunSucceeded,
                    "the API server accepted all objects in a dry run; no steps were started",
                    context,
                );
                finish(RunPhase::Succeeded, status, context);
            }
        }
        Some(Validation::Invalid { reason, message }) => {
            terminate(status, reason, &message, context);
            finish(RunPhase::Failed, status, context);
        }
        Some(Validation::NotYet { reason, message }) => {
            if !has_waited_too_long(&reason, &message, status, context) {
                context.request(Effect::Validate);
            }
        }
    }
}

/// Returns whether the run has waited too long for a missing object or permission. In this case, the run fails.
fn has_waited_too_long(reason: &Reason, message: &str, status: &mut RunState, context: &mut Context<'_>) -> bool {
    // A test is planned only after it has its mutex.
    let since = status.queued_at.max(status.mutex.as_ref().and_then(|it| it.acquired_at)).unwrap_or(context.now);
    let is_overdue = context.has_reached(since + VALIDATION_TIMEOUT);
    if is_overdue {
        terminate(status, reason, message, context);
        finish(RunPhase::Failed, status, context);
    }
    is_overdue
}

fn start_next_cycle(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) {
    if let Some(at) = status.next_cycle_at
        && !context.has_reached(at)
    {
        status.phase = RunPhase::CoolingDown;
        return;
    }
    if status.suspended_at.is_some() || monitor::needs_evaluation(plan, status, context) {
        return;
    }
    status.phase = RunPhase::Running;
    if !loads::are_ready(plan, status) {
        return;
    }
    status.next_cycle_at = None;
    section::start(plan, SectionKind::Cycle, status.cycles.completed + 1, status, context);
}

/// Drops effects of steps and workers that have finished later in the same decision.
fn drop_outdated_effects(status: &RunState, context: &mut Context<'_>) {
    let live = status.live_steps();
    context.effects.retain(|effect| match effect {
        Effect::StartStep(key) | Effect::ObserveStep(key) | Effect::StopStep(key) => live.contains(key),
        Effect::RunWorker(number) | Effect::StopWorker(number) => status.workers().any(|it| it.number == *number),
        _ => true,
    });
}
