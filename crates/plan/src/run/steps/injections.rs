//! Injections of a run. They are steps that are not part of the sequence of their phase.

use std::collections::BTreeMap;

use serde_json::json;

use super::{InjectionTiming, PhasePlan, StepGroup, step};
use crate::{
    PlanError,
    run::{parse_fraction, references::KnownNames, template::parse_template},
};
use soak_api::{
    Duration, StepBody,
    spec::{fields::check_injection, soakrun::RunInjection, step::InjectStep},
};
use soak_expr::Scope;

/// Each repetition creates an object and writes the status several times.
const MIN_INTERVAL: Duration = Duration::from_secs(1);

/// Adds each injection to its phase. An injection can refer to all steps and phases, even if they have not run yet.
///
/// Returns an error if the phase doesn't exist, or if one of its steps has the same name.
pub(in crate::run) fn add(
    injections: &[RunInjection],
    phases: &mut [PhasePlan],
    names: &KnownNames<'_>,
) -> Result<(), PlanError> {
    for (index, injection) in injections.iter().enumerate() {
        let RunInjection {
            name,
            when,
            phase: phase_name,
            initial_delay,
            interval,
            cycle_interval,
            probability,
            cluster,
            template,
        } = injection;
        let path = format!("spec.injections[{index}]");
        let phase_name = &resolve_phase(phase_name, names.parameters, &format!("{path}.phase"))?;
        let known = phases.iter().map(|phase| phase.name.as_str()).collect::<Vec<_>>().join(", ");
        let phase = phases.iter_mut().find(|phase| phase.name == *phase_name).ok_or_else(|| {
            PlanError::new(format!("{path}.phase"), format!("phase {phase_name} does not exist (available: {known})"))
        })?;
        if phase.steps.iter().any(|step| step.path == *name) {
            return Err(PlanError::new(
                format!("{path}.name"),
                format!("phase {phase_name} already has a step with the name {name}"),
            ));
        }
        check_injection(template, &format!("{path}.template")).map_err(PlanError::unknown_field)?;
        let inject = InjectStep { cluster: cluster.clone(), template: template.clone() };
        let body = StepBody { when: when.clone(), inject: Some(Box::new(inject)), ..StepBody::default() };
        let probability = parse_fraction(probability.as_deref(), &format!("{path}.probability"))?.unwrap_or(1.0);
        if interval.is_some_and(|interval| interval < MIN_INTERVAL) {
            let problem = format!("must be at least {MIN_INTERVAL}; to inject the fault once, remove the field");
            return Err(PlanError::new(format!("{path}.interval"), problem));
        }
        let timing = InjectionTiming {
            cycle_interval: cycle_interval.unwrap_or(1),
            probability,
            initial_delay: initial_delay.unwrap_or(Duration::ZERO),
            interval: *interval,
        };
        let mut step = step::parse_step(name.clone(), true, &body, &path, names)?;
        step.timing = Some(timing);
        let index = phase.steps.len();
        phase.steps.push(step);
        phase.groups.push(StepGroup { steps: index..index + 1, background: true, independent: true, fail_fast: true });
    }
    Ok(())
}

fn resolve_phase(text: &str, parameters: &BTreeMap<String, String>, path: &str) -> Result<String, PlanError> {
    let scope = Scope::new().with("params", json!(parameters));
    parse_template(text, parameters, path)?.render(&scope).map_err(|error| PlanError::expression(path, &error))
}
