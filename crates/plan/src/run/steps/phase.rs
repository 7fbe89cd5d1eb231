//! Parsed phases. The setup and the cleanup have one phase each.

use super::{
    for_each::StepItem,
    repairs,
    step::{self, StepPlan},
};
use crate::{
    FailureRules, PlanError,
    run::{CLEANUP, RetryPlan, SETUP, parse_retry, references},
};
use soak_api::{
    Duration, Phase, Step,
    checkpoint::{StepState, StepStatus},
    spec::phase::FaultPolicy,
    spec::step::Action,
};
use soak_expr::Condition;

/// Steps that start together: a single step, or the members of a parallel group.
#[derive(Clone, Debug)]
pub struct StepGroup {
    /// Indexes in [`PhasePlan::steps`].
    pub steps: std::ops::Range<usize>,
    /// Whether the next group starts without waiting for this one.
    pub background: bool,
    /// Whether the group is not part of the sequence, so that its outcome doesn't affect other groups. Independent groups are
    /// listed last in their phase.
    pub independent: bool,
    /// Whether the first failure stops the other steps of the group.
    pub fail_fast: bool,
}

/// Parsed phase.
#[derive(Clone, Debug)]
pub struct PhasePlan {
    pub name: String,
    /// Condition under which the phase runs.
    pub when: Option<Condition>,
    /// Whether the phase runs even if an earlier one has failed.
    pub finally: bool,
    /// Maximum duration of an attempt. Unset if only the section has a limit.
    pub timeout: Option<Duration>,
    pub retry: Option<RetryPlan>,
    /// All steps, including the members of parallel groups.
    pub steps: Vec<StepPlan>,
    /// Groups of steps, in the order in which they start.
    pub groups: Vec<StepGroup>,
    /// Whether to continue after a failed step, as the cleanup does.
    pub continue_on_failure: bool,
    pub rules: FailureRules,
}

impl PhasePlan {
    /// Returns whether a step of the phase runs for each object of the `list` step with this name.
    pub fn iterates_over(&self, name: &str) -> bool {
        self.steps.iter().any(|step| matches!(&step.item, Some(StepItem::Object { list, .. }) if list == name))
    }

    /// Returns the step that failed first, if a failure ends the phase. A parallel group without `failFast` finishes first.
    pub fn find_failed_step<'s>(&self, steps: &'s [StepStatus]) -> Option<&'s StepStatus> {
        let has_finished = |group: &StepGroup| steps[group.steps.clone()].iter().all(|step| step.state.is_final());
        let ends_phase = |index: usize| {
            let mut groups = self.groups.iter().filter(|group| group.steps.contains(&index));
            groups.any(|group| group.fail_fast || has_finished(group))
        };
        let has_failed =
            |index: &usize| steps[*index].state == StepState::Failed && !self.steps[*index].continue_on_failure;
        let mut failed = (0..steps.len().min(self.steps.len())).filter(has_failed);
        let first = failed.clone().map(|index| &steps[index]).min_by_key(|step| step.failed_at());
        if failed.any(ends_phase) { first } else { None }
    }

    /// Returns the conditions of the phase and of its steps.
    pub fn conditions(&self) -> impl Iterator<Item = &Condition> {
        self.when.iter().chain(self.steps.iter().flat_map(StepPlan::conditions))
    }

    /// Returns whether the engine evaluates expressions of the phase, or needs the result of a step in another way before the next one starts.
    pub fn evaluates_expressions(&self) -> bool {
        let has_condition = |retry: &Option<RetryPlan>| retry.as_ref().is_some_and(|retry| retry.when.is_some());
        let in_step = |step: &StepPlan| {
            has_condition(&step.retry)
                || step.is_adaptive
                || step.conditions().next().is_some()
                || step.action.created_object().is_some()
                || matches!(step.action, Action::Delete(_))
        };
        self.when.is_some() || has_condition(&self.retry) || self.steps.iter().any(in_step)
    }
}

pub(in crate::run) fn parse_setup(
    steps: &[Step],
    names: &mut references::KnownNames,
) -> Result<Option<PhasePlan>, PlanError> {
    let setup = parse_section(SETUP, steps, "spec.setup", false, names)?;
    names.finish_setup();
    Ok(setup)
}

pub(in crate::run) fn parse_section(
    name: &str,
    steps: &[Step],
    path: &str,
    continue_on_failure: bool,
    names: &mut references::KnownNames,
) -> Result<Option<PhasePlan>, PlanError> {
    if steps.is_empty() {
        return Ok(None);
    }
    names.start_section();
    let (steps, groups) = step::parse_steps(steps, path, names)?;
    Ok(Some(PhasePlan {
        name: name.into(),
        when: None,
        finally: false,
        timeout: None,
        retry: None,
        steps,
        groups,
        continue_on_failure,
        rules: names.rules.clone(),
    }))
}

pub(in crate::run) fn parse_phases(
    phases: &[Phase],
    names: &mut references::KnownNames,
) -> Result<Vec<PhasePlan>, PlanError> {
    names.start_section();
    references::check_unique("spec.phases", phases.iter().map(|phase| phase.name.as_str()))?;
    if let Some(index) = phases.windows(2).position(|pair| pair[0].finally && !pair[1].finally) {
        let path = format!("spec.phases[{index}].finally");
        return Err(PlanError::new(path, "phases with finally must be the last ones"));
    }
    if phases.first().is_some_and(|first| first.finally) {
        return Err(PlanError::new("spec.phases[0].finally", "at least one phase without finally is required"));
    }
    phases
        .iter()
        .enumerate()
        .map(|(index, phase)| {
            let path = format!("spec.phases[{index}]");
            if [SETUP, CLEANUP].contains(&phase.name.as_str()) {
                return Err(PlanError::new(
                    format!("{path}.name"),
                    "setup and cleanup are reserved for spec.setup and spec.cleanup; use another name",
                ));
            }
            parse_phase(phase, &path, names)
        })
        .collect()
}

fn parse_phase(phase: &Phase, path: &str, names: &mut references::KnownNames) -> Result<PhasePlan, PlanError> {
    let Phase { name, when, finally, timeout, retry, on_not_recovered, fault_policy, steps } = phase;
    let when = when.as_deref().map(|when| names.parse_when(when, path)).transpose()?;
    let mut parsed = step::parse_steps(steps, &format!("{path}.steps"), names)?;
    if *fault_policy == Some(FaultPolicy::Adaptive) {
        mark_adaptive_faults(&mut parsed.0, &parsed.1, path)?;
    }
    if let Some(repair) = on_not_recovered {
        parsed = repairs::add(repair, parsed, &format!("{path}.onNotRecovered"), names)?;
    }
    let (steps, groups) = parsed;
    names.add_phase(name);
    Ok(PhasePlan {
        name: name.clone(),
        when,
        finally: *finally,
        timeout: *timeout,
        retry: retry.as_deref().map(|retry| parse_retry(retry, &format!("{path}.retry"), names)).transpose()?,
        steps,
        groups,
        continue_on_failure: *finally,
        rules: names.rules.clone(),
    })
}

/// Marks the single faults in the foreground. `path` is that of their phase.
fn mark_adaptive_faults(steps: &mut [StepPlan], groups: &[StepGroup], path: &str) -> Result<(), PlanError> {
    for group in groups {
        if let [step] = &mut steps[group.steps.clone()] {
            step.is_adaptive = step.action.injection().is_some() && !step.background;
        }
    }
    if steps.iter().any(|step| step.is_adaptive) {
        return Ok(());
    }
    let problem = "Adaptive requires an inject step that is not in the background or in a group";
    Err(PlanError::new(format!("{path}.faultPolicy"), problem))
}
