//! Execution of a section (the setup, a cycle or the cleanup), from its first phase until its record is stored.

use chrono::{SubsecRound, TimeDelta};

use super::{hold, objects, phase, records, step};
use crate::{
    Context, SectionContext, backoff, busy_node, faults, loads, monitor,
    run::totals,
    signals,
    time::{delays, outages},
};
use soak_api::{
    Reason, RunState,
    checkpoint::{Cause, Failure, Outcome, PhaseStatus, SectionKind, SectionStatus, StepState},
    names::event,
    spec::{monitor::AlertPolicy, step::DeleteAfter},
};
use soak_expr::Scope;
use soak_plan::{
    ObjectEventType, Plan, RecordObservation, StepKey,
    run::{PhasePlan, classify::is_interruption, scope},
};

/// Time that the operator tries to store a record. After it, the run fails.
pub(crate) const RECORD_TIMEOUT: TimeDelta = TimeDelta::hours(1);

/// Starts a section and makes it the current section of the run.
pub(crate) fn start(plan: &Plan, section: SectionKind, cycle: u32, status: &mut RunState, context: &Context<'_>) {
    status.current_section = Some(SectionStatus {
        section,
        cycle,
        started_at: context.now,
        deadline: context.now + plan.section_timeout(section).as_chrono(),
        phases: Vec::new(),
        outcome: None,
        failure: None,
        finished_at: None,
        loads: None,
        cpu: std::collections::BTreeMap::new(),
    });
}

/// Advances the current section. Does nothing if no section is running.
pub(crate) fn advance(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) {
    let Some(mut section) = status.current_section.take() else { return };
    if section.outcome.is_none() {
        restart_cleanup_timeout(plan, &mut section, context);
        objects::keep_unreverted_injections(status, context);
        let scope = match current_phase(plan.section(section.section), &section) {
            // The variables take longer to create than all other parts of a decision.
            Some(phase) if phase.evaluates_expressions() => {
                let scope = scope::section_scope(plan, context.run, status, &section);
                let scope = scope.with("loads", loads::variable(plan, status, &section));
                let scope =
                    scope.with("elapsedSeconds", serde_json::json!((context.now - section.started_at).num_seconds()));
                scope.with("monitors", monitor::variable(plan, Some(phase), status, &section, context.observations))
            }
            _ => Scope::new(),
        };
        advance_phases(plan, &mut section, &scope, status, context);
        outages::keep_only_final_judgment(&mut section);
        objects::continue_deletions(status, context);
    }
    let has_results = section.loads.is_some() || plan.loads.is_empty();
    if section.outcome.is_some() && has_results && ensure_record_stored(plan, &section, status, context) {
        totals::add_section(plan, section, status, context);
        return;
    }
    super::claims::release_pods(plan, &mut section, status, context);
    status.current_section = Some(section);
}

/// Gives the cleanup and the phases with `finally` their whole timeouts again after a restart or an outage. Otherwise, downtime would
/// skip the steps that revert the changes of the run.
fn restart_cleanup_timeout(plan: &Plan, section: &mut SectionStatus, context: &Context<'_>) {
    let cleans_up = |phase: &&PhasePlan| phase.finally || section.section == SectionKind::Cleanup;
    let current = current_phase(plan.section(section.section), section).filter(cleans_up);
    let Some((current, since)) = current.zip(context.resumed_at()) else { return };
    let restarted = |timeout: soak_api::Duration| since.trunc_subsecs(3) + timeout.as_chrono();
    section.deadline = section.deadline.max(restarted(timeout(plan, section)));
    if let Some(phase) = section.phases.last_mut().filter(|phase| phase.outcome.is_none()) {
        phase.deadline = phase.deadline.max(current.timeout.map(restarted));
    }
}

/// Returns the plan of the phase that started last, or of the first one.
fn current_phase<'p>(plans: &'p [PhasePlan], section: &SectionStatus) -> Option<&'p PhasePlan> {
    match section.phases.last() {
        Some(current) => plans.iter().find(|plan| plan.name == current.name),
        None => plans.first(),
    }
}

/// Returns the time limit that applies to the current phase.
pub(crate) fn timeout(plan: &Plan, section: &SectionStatus) -> soak_api::Duration {
    let in_finally = current_phase(plan.section(section.section), section).is_some_and(|phase| phase.finally);
    plan.section_timeout(if in_finally { SectionKind::Cleanup } else { section.section })
}

/// Returns the part of a key that all steps of a section share.
const fn key_without_step(section: &SectionStatus, run_attempt: u32) -> StepKey {
    StepKey {
        run_attempt,
        section: section.section,
        cycle: section.cycle,
        phase: String::new(),
        step: String::new(),
        attempt: 0,
    }
}

fn advance_phases(
    plan: &Plan,
    section: &mut SectionStatus,
    scope: &Scope,
    status: &mut RunState,
    context: &mut Context<'_>,
) {
    let plans = plan.section(section.section);
    let key = key_without_step(section, status.attempt);
    outages::judge_phase(plans, section, status, context);
    delays::extend_deadlines(plans, section, &key, status.suspended_at.is_some(), context);
    let cause = stop_reason(plan, section, &key, status, context);
    let Some(phase_plan) = current_phase(plans, section) else {
        // The spec was changed, and no longer has the phase, so the result of its steps is unknown.
        section.failure = cause.or_else(|| {
            let message = "the new spec doesn't have the phase that was running".to_owned();
            Some(Failure { reason: Reason::SpecChanged, message, ..Failure::default() })
        });
        return finish(section, plan, status, context);
    };
    if section.phases.is_empty() {
        if cause.is_some() {
            section.failure = cause;
            return finish(section, plan, status, context);
        }
        section.phases.push(phase::new(phase_plan, context.now));
    }
    let output_bytes = section.phases.iter().flat_map(|phase| &phase.steps).map(step::output_bytes).sum();
    let Some(current) = section.phases.last_mut() else { return };
    if current.outcome.is_none() {
        context.output_bytes = output_bytes;
        let section_context = SectionContext {
            key,
            scope,
            roles: &status.roles,
            monitors: &plan.monitors,
            changes: phase::adaptive::Changes::find(phase_plan, current, status, context),
            evaluates_expressions: phase_plan.evaluates_expressions(),
            stop_reason: cause.as_ref(),
            suspended: status.suspended_at.is_some() || context.loads.are_resuming,
        };
        phase::advance(phase_plan, current, &mut status.tracked_objects, &section_context, context);
        phase::repair::diagnose(phase_plan, current, status, context);
    }
    let Some(outcome) = current.outcome else { return };
    let finished_at = current.finished_at.unwrap_or(context.now);
    let failure = current.failure.clone().unwrap_or_default();
    let allowed_retry = phase_plan
        .retry
        .as_ref()
        .filter(|retry| current.attempt <= retry.limit && step::is_condition_met(retry.when.as_ref(), &failure, scope));
    let is_retried = allowed_retry.is_some() && cause.is_none();
    if outcome == Outcome::Failed && !is_retried && hold::is_wanted(plan, section.section, status, context) {
        objects::extend_phase_objects(status);
    }
    let following = plans.iter().skip_while(|plan| plan.name != phase_plan.name).skip(1);
    let is_last = following.clone().all(|next| next.finally);
    if (is_last || outcome != Outcome::Succeeded) && signals::are_pending(context) {
        return;
    }
    // Monitors must see the result of the last step before the cycle ends, and before objects are deleted.
    if outcome == Outcome::Succeeded
        && (is_last || status.tracked_objects.iter().any(|object| object.delete_after == DeleteAfter::Phase))
        && section.section == SectionKind::Cycle
        && cause.is_none()
        && section.failure.is_none()
        && monitor::awaits_evaluation(plan, &status.roles, finished_at, context)
    {
        return;
    }
    // The tracked objects of a phase are deleted even if the phase has failed, unless they stay for inspection.
    if !objects::delete_tracked(&[DeleteAfter::Phase], status, context) {
        return;
    }
    if outcome == Outcome::Succeeded {
        // A section whose last phase has succeeded has finished in time.
        if !is_last {
            section.failure = section.failure.take().or(cause);
        }
    } else {
        if is_retried && let Some(retry) = allowed_retry {
            // The status keeps the failed attempt until then, so that an interruption records it.
            let is_due = context.has_reached(finished_at + backoff(retry.backoff.as_chrono(), current.attempt));
            current.was_suspended |= is_due && status.suspended_at.is_some();
            if is_due && status.suspended_at.is_none() {
                phase::start_retry(phase_plan, current, context.now);
            }
            return;
        }
        // A failure that a retry could have repaired doesn't decide the section.
        let failure = if allowed_retry.is_some() { cause.unwrap_or(failure) } else { failure };
        let message = format!("{}: {}", current.name, failure.message);
        if section.failure.is_some() {
            // The section keeps only its first failure, so an event warns users that this `finally` phase may not have cleaned up.
            context.emit_event(
                ObjectEventType::Warning,
                event::CLEANUP_FAILED,
                format!("Failed to finish phase {message}"),
            );
        }
        let cause = failure.cause.or(Cause::Phase { phase: current.name.clone() }).into();
        section.failure.get_or_insert(Failure { message, cause, ..failure });
    }
    // After a failure, only the phases with `finally` run.
    let Some(next) = following.clone().find(|next| next.finally || section.failure.is_none()) else {
        return finish(section, plan, status, context);
    };
    section.phases.push(phase::new(next, context.now));
    if next.finally && !phase_plan.finally {
        section.deadline = context.now + timeout(plan, section).as_chrono();
    }
}

/// Returns the failure for which the section must stop.
fn stop_reason(
    plan: &Plan,
    section: &SectionStatus,
    key: &StepKey,
    status: &RunState,
    context: &mut Context<'_>,
) -> Option<Failure> {
    let plans = plan.section(section.section);
    let in_finally = current_phase(plans, section).is_some_and(|phase| phase.finally);
    if section.section != SectionKind::Cleanup
        && !in_finally
        && let Some(termination) = status.termination.as_ref()
    {
        // The finding that ends a run must not fail the step that happens to be active.
        let is_interrupted = termination.reason == Reason::FailurePolicyExceeded;
        return Some(Failure {
            reason: if is_interrupted { Reason::Aborted } else { termination.reason.clone() },
            message: termination.message.clone(),
            cause: termination.cause.clone().into(),
            ..Failure::default()
        });
    }
    // The deadline does not apply to a suspended run. It is extended when the run resumes.
    if status.suspended_at.is_some() || !context.has_reached(section.deadline) {
        return None;
    }
    let current =
        current_phase(plans, section).zip(section.phases.last().filter(|it| it.outcome != Some(Outcome::Failed)));
    if current.is_some_and(|(plan, phase)| phase::may_have_finished(plan, phase, section.deadline, key, context)) {
        return None;
    }
    let name = match section.section {
        SectionKind::Setup => "the setup",
        SectionKind::Cycle if in_finally => "the finally phases",
        SectionKind::Cycle => "the cycle",
        SectionKind::Cleanup => "the cleanup",
    };
    let message = format!("{name} did not finish within {}", timeout(plan, section));
    Some(phase::timeout_failure(&message, section.phases.last(), context))
}

/// Finishes a section. `section.failure` contains the first failure of its phases.
fn finish(section: &mut SectionStatus, plan: &Plan, status: &RunState, context: &mut Context<'_>) {
    let failure = section.failure.take().map(|it| Failure { injection: faults::explain(plan, section, &it), ..it });
    let failure = phase::find_repaired_failure(plan.section(section.section), &section.phases).or(failure);
    let failure = failure.map(|failure| match signals::find_for_section(status.signals(), section) {
        Some(signal) if !is_interruption(&failure) => signals::excuse(signal, &failure.message),
        _ => failure,
    });
    let alert = |policies: &[AlertPolicy]| monitor::cycle_failure(plan, section, status, policies, context.now);
    let failure = match failure {
        // An alert has failed the cycle, even if the run was interrupted after that.
        Some(failure) if is_interruption(&failure) => {
            alert(&[AlertPolicy::FailCycle, AlertPolicy::FailRun]).or(Some(failure))
        }
        failure => failure.or_else(|| alert(&[AlertPolicy::FailCycle, AlertPolicy::FailRun, AlertPolicy::Abort])),
    };
    let failure = failure.map(|failure| busy_node::excuse(section, status, failure, context.now));
    let failure = failure.or_else(|| faults::check_effects(plan, section));
    let mut failure = failure.or_else(|| check_executed(plan.section(section.section), section));
    section.finished_at = Some(context.now);
    section.outcome = Some(match &failure {
        None => Outcome::Succeeded,
        Some(failure) if is_interruption(failure) => Outcome::Inconclusive,
        Some(_) => Outcome::Failed,
    });
    plan.rules.classify_unclassified(failure.as_mut());
    if let Some(failure) = &failure {
        let (reason, result) = match section.section {
            SectionKind::Setup => (event::SETUP_FAILED, "Setup failed".to_owned()),
            SectionKind::Cycle if section.outcome == Some(Outcome::Inconclusive) => {
                (event::CYCLE_INCONCLUSIVE, format!("Cycle {} is inconclusive", section.cycle))
            }
            SectionKind::Cycle => (event::CYCLE_FAILED, format!("Cycle {} failed", section.cycle)),
            SectionKind::Cleanup => (event::CLEANUP_FAILED, "Cleanup failed".to_owned()),
        };
        context.emit_event(
            ObjectEventType::Warning,
            reason,
            format!("{result}: {}: {}", failure.reason, failure.message),
        );
    }
    section.failure = failure;
}

/// Returns why a cycle is inconclusive if none of its steps ran. Three kinds of steps don't count, because they test nothing: steps in
/// `finally` phases, `list` steps that supply a `forEach`, and background steps that end at once because the other steps are skipped.
fn check_executed(plans: &[PhasePlan], section: &SectionStatus) -> Option<Failure> {
    let has_tested = |phase: &PhaseStatus| {
        let Some(plan) = plans.iter().find(|plan| plan.name == phase.name && !plan.finally) else { return false };
        let has_skipped = phase.steps.iter().any(|step| step.state == StepState::Skipped);
        let mut executed = plan.steps.iter().zip(&phase.steps).filter(|(_, step)| step.state != StepState::Skipped);
        executed.any(|(planned, step)| {
            !(planned.background && has_skipped || plans.iter().any(|plan| plan.iterates_over(&step.name)))
        })
    };
    (section.section == SectionKind::Cycle && !section.phases.iter().any(has_tested)).then(|| Failure {
        reason: Reason::AllStepsSkipped,
        message: "the steps that test the system were skipped".into(),
        ..Failure::default()
    })
}

/// Returns whether the record of a finished section is stored. Otherwise, requests the effect that stores it.
///
/// The tracked objects of the section are deleted first.
fn ensure_record_stored(
    plan: &Plan,
    section: &SectionStatus,
    status: &mut RunState,
    context: &mut Context<'_>,
) -> bool {
    let is_clean = match section.section {
        SectionKind::Cycle
            if section.outcome == Some(Outcome::Failed) && hold::is_wanted(plan, section.section, status, context) =>
        {
            objects::delete_injections(status, context)
        }
        SectionKind::Cycle => objects::delete_tracked(&[DeleteAfter::Phase, DeleteAfter::Cycle], status, context),
        _ => objects::delete_tracked(&[DeleteAfter::Phase], status, context),
    };
    if !is_clean {
        return false;
    }
    let is_current = context.observations.record_section == (section.section, section.cycle);
    match &context.observations.record {
        RecordObservation::Stored { .. } if is_current => return true,
        RecordObservation::StoredInConfigMap { digest } if is_current => {
            records::add_pending(section, digest, status);
            return true;
        }
        // The API server rejects new records while the namespace is being deleted, so the deletion must not wait for them.
        RecordObservation::Failing { .. } if is_current && context.is_deleting() => return true,
        RecordObservation::Failing { message } if is_current => {
            let message = message.clone();
            if context.has_reached(section.finished_at.unwrap_or(context.now) + RECORD_TIMEOUT) {
                crate::terminate(
                    status,
                    Reason::InfrastructureError,
                    &format!("failed to store a record for one hour: {message}"),
                    context,
                );
                return true;
            }
        }
        _ => {}
    }
    let failing = is_current && matches!(context.observations.record, RecordObservation::Failing { .. });
    let effect = records::choose_storage(plan, failing, status);
    context.request(effect);
    false
}
