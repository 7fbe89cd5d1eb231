//! Variables of expressions.

use std::borrow::Cow;

use chrono::SecondsFormat;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use crate::{Plan, StepKey};
use soak_api::{
    RunState, SoakRun,
    checkpoint::{SectionKind, SectionStatus, StepState, StepStatus},
};
use soak_expr::{ExprError, Quoted, Scope};

/// Returns the variables of a run in its current section, or between sections.
pub fn scope(plan: &Plan, run: &SoakRun, status: &RunState) -> Scope {
    match &status.current_section {
        Some(section) => section_scope(plan, run, status, section),
        None => base_scope(plan, run, status, 0).with("steps", Value::Object(setup_steps(plan, status))),
    }
}

/// Returns the variables in a section that is not in the status at the moment.
pub fn section_scope(plan: &Plan, run: &SoakRun, status: &RunState, section: &SectionStatus) -> Scope {
    let mut scope = base_scope(plan, run, status, section.cycle);
    let setup = if section.section == SectionKind::Setup { Map::new() } else { setup_steps(plan, status) };
    let mut steps = Map::new();
    let mut phases = Map::new();
    for phase in &section.phases {
        let duration = phase.finished_at.map(|at| (at - phase.first_started_at).num_milliseconds());
        phases.insert(
            phase.name.clone(),
            json!({"outcome": phase.outcome, "attempt": phase.attempt, "durationMilliseconds": duration}),
        );
        for step in &phase.steps {
            // Until a step starts, its name refers to the step of an earlier phase, or of the setup.
            let is_known = steps.contains_key(&step.name) || setup.contains_key(&step.name);
            let has_started =
                step.started_at.is_some() || !matches!(step.state, StepState::Waiting | StepState::Skipped);
            if has_started || !is_known {
                steps.insert(step.name.clone(), step_variable(step));
            }
        }
    }
    // The conditions of a `finally` phase can refer to earlier phases that never started.
    let plans = plan.section(section.section).iter();
    let earlier = plans.take_while(|plan| section.phases.last().is_some_and(|last| last.name != plan.name));
    for phase in earlier {
        let never_started = || json!({"outcome": null, "attempt": 0, "durationMilliseconds": null});
        phases.entry(phase.name.clone()).or_insert_with(never_started);
        for step in &phase.steps {
            steps.entry(step.path.clone()).or_insert_with(skipped_step);
        }
    }
    for (name, step) in setup {
        steps.entry(name).or_insert(step);
    }
    scope.set("steps", Value::Object(steps));
    scope.set("phases", Value::Object(phases));
    scope
}

/// Returns the steps of the setup by name. The cleanup also runs if the setup never started.
fn setup_steps(plan: &Plan, status: &RunState) -> Map<String, Value> {
    let planned = plan.section(SectionKind::Setup).iter().flat_map(|phase| &phase.steps);
    let finished = status.setup_steps.iter().map(|step| (step.name.clone(), step_variable(step)));
    planned.map(|step| (step.path.clone(), skipped_step())).chain(finished).collect()
}

fn step_variable(StepStatus { outputs, state, attempt, reason, exit_code, finished_at, .. }: &StepStatus) -> Value {
    // The times of Kubernetes have no fraction.
    let finished_at = finished_at.map(|at| at.to_rfc3339_opts(SecondsFormat::Secs, true));
    json!({
        "outputs": outputs, "state": state, "attempt": attempt, "reason": reason, "exitCode": exit_code, "finishedAt": finished_at,
    })
}

fn skipped_step() -> Value {
    step_variable(&StepStatus { state: StepState::Skipped, attempt: 0, ..StepStatus::default() })
}

/// Returns the variables of a step, based on those of its section.
pub fn step_scope<'s>(plan: &Plan, key: &StepKey, section: &'s Scope) -> Cow<'s, Scope> {
    let step = plan.step(key.section, &key.phase, &key.step);
    step.map_or(Cow::Borrowed(section), |step| step.scope(section))
}

/// Explains an error that no change of the cluster can resolve: the expression reads an output that a finished step didn't return.
pub fn explain_missing_output(error: &ExprError, scope: &Scope) -> Option<String> {
    let ExprError::MissingKey { key, container, .. } = error else { return None };
    if **container == *"steps" {
        return Some(format!("step {key} is not in this section; only its steps and those of the setup can be read"));
    }
    let steps = scope.get("steps")?.as_object()?;
    let (name, step) = steps.iter().find(|(name, _)| {
        **container == *format!("steps.{name}.outputs")
            || **container == *format!("steps[\"{}\"].outputs", Quoted::new(name))
    })?;
    if step["state"] == "Skipped" {
        return Some(format!("step {name} did not return the output `{key}`, because it was skipped"));
    }
    let has_ended = StepState::deserialize(&step["state"]).is_ok_and(StepState::is_final);
    let outputs: Vec<&str> = step["outputs"].as_object()?.keys().map(String::as_str).collect();
    let outputs = if outputs.is_empty() { "none".to_owned() } else { outputs.join(", ") };
    has_ended.then(|| format!("step {name} did not return the output `{key}`; outputs it returned: {outputs}"))
}

fn base_scope(plan: &Plan, run: &SoakRun, status: &RunState, cycle: u32) -> Scope {
    let mut scope = Scope::new();
    let metadata = &run.metadata;
    scope.set(
        "run",
        json!({
            "name": metadata.name,
            "namespace": metadata.namespace,
            "uid": metadata.uid,
            "attempt": status.attempt,
            "serviceAccountName": run.spec.service_account_name,
            "succeeded": status.cycles.succeeded,
            "failed": status.cycles.failed,
            "seed": seed(run),
        }),
    );
    scope.set("cycle", json!({"number": cycle}));
    scope.set("params", json!(plan.parameters));
    scope.set("roles", json!(status.roles));
    let clusters: Map<String, Value> = status
        .clusters
        .iter()
        .map(|cluster| (cluster.name.clone(), json!({"reachable": cluster.reachable, "version": cluster.version})))
        .collect();
    scope.set("clusters", Value::Object(clusters));
    scope.set("phases", json!({}));
    scope
}

/// Returns the seed for random choices: that of the spec, or a number that is derived from the UID of the run. JSON can represent it
/// exactly.
pub fn seed(run: &SoakRun) -> u64 {
    run.spec.seed.unwrap_or_else(|| {
        let uid = run.metadata.uid.as_deref().unwrap_or_default();
        let hash = Sha256::digest(uid.as_bytes());
        hash.iter().take(6).fold(0, |number, byte| number << 8 | u64::from(*byte))
    })
}
