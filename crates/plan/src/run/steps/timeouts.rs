//! Default timeouts of steps and sections. A default must not end a step whose spec shows that it takes longer.

use serde_json::Value;

use super::{PhasePlan, StepPlan};
use soak_api::{
    Duration,
    spec::step::{Action, StartBehavior},
};

/// Timeout of a step that says nothing about its duration.
pub(super) const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// Time that an injection can need in addition to the durations in its template: their defaults, and the revert.
const INJECTION_MARGIN: Duration = Duration::from_secs(15 * 60);
/// Limit for a default, because Kubernetes rejects a pod with a deadline of more than 68 years.
const MAX_DEADLINE: Duration = Duration::from_secs(3_650 * 24 * 3_600);

/// Extends the default timeouts of the steps of a section that can take as long as `section`.
pub(in crate::run) fn extend_defaults(phases: &mut [PhasePlan], section: Duration) {
    for PhasePlan { groups, steps, .. } in phases {
        for group in groups {
            for step in steps[group.steps.clone()].iter_mut().filter(|step| step.has_default_timeout) {
                // The timeout of the section comes first. That of the step still ends its pod if the operator never returns.
                let until_phase_ends = sum([section, DEFAULT_TIMEOUT]).min(MAX_DEADLINE);
                let needed = match &step.action {
                    action if group.background && action.behavior().start == StartBehavior::StartsWorkload => {
                        until_phase_ends
                    }
                    Action::Inject(inject) => injection_duration(&inject.template).unwrap_or(until_phase_ends),
                    Action::Load(_) => {
                        step.load_duration().map_or(until_phase_ends, |duration| sum([duration, DEFAULT_TIMEOUT]))
                    }
                    Action::Sleep(sleep) => sleep.duration,
                    _ => continue,
                };
                step.timeout = needed.max(DEFAULT_TIMEOUT);
            }
        }
    }
}

/// Returns the default timeout of a section, plus the time that its spec allows for: the timeout of each phase, or of its steps.
pub(in crate::run) fn of_section<'a>(default: Duration, phases: impl IntoIterator<Item = &'a PhasePlan>) -> Duration {
    let of_phase = |phase: &PhasePlan| {
        let steps = sum(phase.steps.iter().filter_map(stated_duration));
        phase.timeout.map_or(steps, |timeout| timeout.max(steps))
    };
    sum(phases.into_iter().map(of_phase).chain([default]))
}

/// Returns the time that a step can take according to its spec.
fn stated_duration(step: &StepPlan) -> Option<Duration> {
    match &step.action {
        _ if !step.has_default_timeout => step.load_duration().max(Some(step.timeout)),
        Action::Sleep(sleep) => Some(sleep.duration),
        Action::Inject(inject) => {
            let template = &inject.template;
            template["duration"].as_str().or(template["recovery"]["pause"].as_str())?.parse().ok()
        }
        _ => step.load_duration(),
    }
}

/// Returns the longest time that an injection can take, or `None` if one of its durations is an expression.
fn injection_duration(template: &Value) -> Option<Duration> {
    let fields = ["/startingDeadline", "/duration", "/effect/timeout", "/recovery/pause", "/recovery/timeout"];
    let durations = fields.into_iter().filter_map(|field| template.pointer(field)?.as_str());
    let durations: Vec<Duration> = durations.map(|text| text.parse().ok()).collect::<Option<_>>()?;
    Some(sum(durations.into_iter().chain([INJECTION_MARGIN])))
}

fn sum(durations: impl IntoIterator<Item = Duration>) -> Duration {
    Duration::from_secs(durations.into_iter().map(|duration| duration.as_std().as_secs()).sum())
}
