//! Pods that keep a `PersistentVolumeClaim` from being deleted. Even a terminated pod does, but the record needs its log. So the status
//! stores the end of the log first, and the pod is deleted early.

use super::objects;
use crate::Context;
use soak_api::{
    RunState,
    checkpoint::{SectionStatus, TrackedObject},
    spec::step::DeleteAfter,
};
use soak_plan::{Effect, Plan};

/// Returns whether the run waits for the deletion of a claim.
pub(crate) fn is_deleting(tracked: &[TrackedObject]) -> bool {
    tracked.iter().any(|object| object.is_claim() && object.deletion_requested_at.is_some())
}

/// Releases the pods and Jobs of the finished steps that mount a claim, while the run waits for the deletion of one.
pub(crate) fn release_pods(plan: &Plan, section: &mut SectionStatus, status: &mut RunState, context: &mut Context<'_>) {
    if !is_deleting(&status.tracked_objects) {
        return;
    }
    let mut users = Vec::new();
    for (phase_index, phase) in section.phases.iter().enumerate() {
        for (index, step) in phase.steps.iter().enumerate().filter(|(_, it)| it.state.is_final() && it.attempt > 0) {
            let step_plan = plan.step(section.section, &phase.name, &step.name).filter(|it| it.mounts_claim());
            users.extend(step_plan.map(|it| (phase_index, index, it, section.step_key(status.attempt, phase, step))));
        }
    }
    for (phase, index, step_plan, key) in users {
        let step = &mut section.phases[phase].steps[index];
        if step_plan.action.created_object().is_some() {
            // The status already has the failed pods of a Job.
            let jobs = objects::of_attempts(&key, key.attempt, &mut status.tracked_objects, context);
            jobs.for_each(|job| job.delete_after = DeleteAfter::Phase);
        } else if step.saved_pod.is_none() {
            match context.observations.saved_pods.get(&key) {
                Some(saved) => step.saved_pod = Some(Box::new(saved.clone())),
                None => context.request(Effect::SavePod(key)),
            }
        }
    }
}
