//! Inspection of failed cycles. With `spec.holdOnFailure`, a run is suspended after a failed cycle, and the objects of the cycle stay.

use chrono::SecondsFormat;

use crate::{Context, run};
use soak_api::{
    RunState, SoakRun,
    checkpoint::{Hold, SectionKind, TrackedObject},
    spec::{soakrun::SuspendedTimePolicy, step::DeleteAfter},
    text,
};
use soak_plan::Plan;

/// Returns whether the objects of a section stay if it fails.
pub(crate) fn is_wanted(plan: &Plan, section: SectionKind, status: &RunState, context: &Context<'_>) -> bool {
    plan.hold_on_failure.is_some()
        && section == SectionKind::Cycle
        && status.termination.is_none()
        && !context.is_deleting()
}

/// Holds the run after a failed cycle.
pub(crate) fn start(plan: &Plan, cycle: u32, status: &mut RunState, context: &Context<'_>) {
    let Some(duration) = plan.hold_on_failure.filter(|_| is_wanted(plan, SectionKind::Cycle, status, context)) else {
        return;
    };
    let spec = &context.run.spec;
    let deadline = run::active_deadline(plan, status, context)
        .filter(|_| spec.suspended_time_policy == SuspendedTimePolicy::Include);
    let until = context.now + duration.as_chrono();
    status.hold = Some(Hold {
        cycle,
        until: deadline.map_or(until, |deadline| until.min(deadline)),
        resume_token: spec.resume_token.clone(),
    });
}

/// Returns whether the run is suspended after a failed cycle.
pub(crate) fn is_active(status: &mut RunState, context: &mut Context<'_>) -> bool {
    let Some(hold) = &mut status.hold else { return false };
    let spec = &context.run.spec;
    // After a user has suspended the run, it continues when the user resumes it.
    if spec.suspend || spec.resume_token != hold.resume_token {
        hold.until = hold.until.min(context.now);
    }
    !context.has_reached(hold.until)
}

/// Describes which objects stay, until when, and how to continue. `None` unless the run is suspended after a failed cycle.
pub(crate) fn describe(status: &RunState, run: &SoakRun) -> Option<String> {
    let hold = status.hold.as_ref().filter(|_| status.suspended_at.is_some())?;
    let until = if run.spec.suspend {
        "the run is resumed".to_owned()
    } else {
        hold.until.to_rfc3339_opts(SecondsFormat::Secs, true)
    };
    let name = run.metadata.name.as_deref().unwrap_or_default();
    let of_cycle = |object: &&TrackedObject| [DeleteAfter::Phase, DeleteAfter::Cycle].contains(&object.delete_after);
    let describe = |TrackedObject { kind, namespace, name, cluster, .. }: &TrackedObject| {
        let location = if cluster.is_empty() { String::new() } else { format!(" on cluster {cluster}") };
        format!("{kind} {namespace}/{name}{location}")
    };
    let objects: Vec<String> = status.tracked_objects.iter().filter(of_cycle).map(describe).collect();
    let objects = if objects.is_empty() { String::new() } else { format!(". Objects: {}", objects.join(", ")) };
    let cycle = hold.cycle;
    let message = format!(
        "The pods and objects of failed cycle {cycle} stay until {until}. To continue now, run `kubectl soak resume {name}`{objects}"
    );
    Some(text::cut(&message, 1_024))
}
