//! Short forms for the steps and phases that a generated soak has.

use serde_json::{Value, json};

use soak_api::{
    Duration, Phase, Step, StepBody,
    names::label::RESTARTED_BY,
    spec::step::{InjectStep, PatchStep, ResourceRef, ResourceStep, SleepStep, WaitStep},
};

pub(super) const IS_READY: &str = "ready(object)";

pub(super) fn phase(name: &str, when: Option<&String>, steps: Vec<Step>) -> Phase {
    Phase { name: name.into(), when: when.cloned(), steps, ..Phase::default() }
}

/// Returns a phase that leaves the pods alone.
pub(super) fn calm_phase(name: &str, when: Option<&String>, seconds: u64) -> Phase {
    phase(name, when, vec![sleep(name, seconds)])
}

pub(super) fn step(name: &str, body: StepBody) -> Step {
    Step { name: name.into(), body, ..Step::default() }
}

pub(super) fn sleep(name: &str, seconds: u64) -> Step {
    sleep_until(name, seconds, None)
}

/// Returns a wait of at most some seconds, which ends when a condition is true.
pub(super) fn sleep_until(name: &str, seconds: u64, until: Option<String>) -> Step {
    let sleep = SleepStep { duration: Duration::from_secs(seconds), until, pause_loads: false };
    step(name, StepBody { sleep: Some(sleep.into()), ..StepBody::default() })
}

/// Returns a wait of at most some seconds, for as long as a condition is true.
pub(super) fn sleep_while(name: &str, seconds: u64, condition: &str) -> Step {
    let mut step = sleep_until(name, seconds, Some(format!("!({condition})")));
    step.body.when = Some(condition.into());
    step
}

/// Returns the condition that is true if some are, or `None` without any.
pub(super) fn all_of(conditions: impl IntoIterator<Item = String>) -> Option<String> {
    conditions.into_iter().reduce(|all, next| format!("{all} && {next}"))
}

pub(super) fn wait(name: &str, wait: WaitStep, timeout: Option<Duration>) -> Step {
    step(name, StepBody { wait: Some(wait.into()), timeout, ..StepBody::default() })
}

pub(super) fn until(object_ref: ResourceRef, condition: &str) -> WaitStep {
    WaitStep { object_ref, success_condition: condition.into(), ..WaitStep::default() }
}

pub(super) fn inject(name: &str, template: Value) -> Step {
    step(name, StepBody { inject: Some(InjectStep { cluster: None, template }.into()), ..StepBody::default() })
}

/// Returns a step that creates an object, which the run deletes at its end.
pub(super) fn create(name: &str, manifest: Value, success: &str, failure: Option<&str>) -> Step {
    let (success_condition, failure_condition) = (success.into(), failure.map(str::to_owned));
    let resource = ResourceStep { manifest, success_condition, failure_condition, ..ResourceStep::default() };
    step(name, StepBody { resource: Some(resource.into()), ..StepBody::default() })
}

/// Returns a step that starts a rollout. `occasion` tells it from the other ones of the run attempt.
pub(super) fn restart(name: &str, object_ref: ResourceRef, occasion: &str) -> Step {
    let annotations = json!({RESTARTED_BY: format!("${{run.uid}}-${{run.attempt}}-{occasion}")});
    let patch = json!({"spec": {"template": {"metadata": {"annotations": annotations}}}});
    let patch = PatchStep { object_ref, patch, ..PatchStep::default() };
    step(name, StepBody { patch: Some(patch.into()), ..StepBody::default() })
}

/// Returns the step that makes a Rollout evict the pods that are older than the end of an `earlier` step.
pub(super) fn restart_rollout(name: &str, object_ref: ResourceRef, earlier: &str) -> Step {
    let patch = json!({"spec": {"restartAt": format!("${{steps['{earlier}'].finishedAt}}")}});
    let patch = PatchStep { object_ref, patch, ..PatchStep::default() };
    step(name, StepBody { patch: Some(patch.into()), ..StepBody::default() })
}
