//! Steps that `onNotRecovered` adds to a phase. They repair the system after a fault from which a load has not recovered.

use serde_json::{Value, json};

use super::{StepGroup, StepPlan, step::parse_step};
use crate::{PlanError, run::references::KnownNames};
use soak_api::{
    Duration, Reason, StepBody,
    findings::ExperimentKind,
    spec::{
        phase::Repair,
        step::{InjectStep, ResourceRef, SleepStep, WaitStep},
    },
};

/// Time within which the new pods must be ready.
const TIMEOUT: &str = "10m";
/// Time without requests in which queues drain and retries end.
const PAUSE: Duration = Duration::from_secs(15);
const IS_READY: &str = "ready(object)";

/// Part that a step has in the repair of a system. A repair has one step for each, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepairRole {
    /// Fault whose failure fails the cycle, but doesn't end it.
    Fault,
    /// Pause of the loads.
    Pause,
    /// Wait that shows whether the same pods serve normally after the pause.
    Trial,
    /// Step that replaces the targets of the fault.
    Replacement,
}

/// Returns the steps and groups of a phase, with a repair after each single fault that waits for a load. `path` is that of the field.
pub(super) fn add(
    repair: &Repair,
    (steps, groups): (Vec<StepPlan>, Vec<StepGroup>),
    path: &str,
    names: &mut KnownNames,
) -> Result<(Vec<StepPlan>, Vec<StepGroup>), PlanError> {
    let (mut new_steps, mut new_groups) = (Vec::new(), Vec::new());
    for group in groups {
        let (first, members) = (new_steps.len(), &steps[group.steps.clone()]);
        new_steps.extend_from_slice(members);
        new_groups.push(StepGroup { steps: first..new_steps.len(), ..group });
        let [fault] = members else { continue };
        if fault.background || fault.continue_on_failure || fault.item.is_some() {
            continue;
        }
        let repair_steps = list_steps(fault, repair);
        if !repair_steps.is_empty() {
            new_steps[first].continue_on_failure = true;
            new_steps[first].repair = Some(RepairRole::Fault);
        }
        for (name, role, body) in repair_steps {
            let when = Some(format!("steps[{:?}].reason == '{}'", fault.path, Reason::NotRecovered));
            let step = parse_step(format!("{}/{name}", fault.path), false, &StepBody { when, ..body }, path, names)?;
            names.add_step(&step.path);
            new_groups.push(StepGroup::single(new_steps.len(), false));
            new_steps.push(StepPlan { repair: Some(role), ..step });
        }
    }
    if new_steps.len() == steps.len() && !names.is_template() {
        return Err(PlanError::new(
            path,
            "requires an inject step with recovery.load and a target with a selector or an owner, which is not in the background or in a group",
        ));
    }
    Ok((new_steps, new_groups))
}

/// Returns the name, the role and the action of each step that follows a fault.
fn list_steps(fault: &StepPlan, repair: &Repair) -> Vec<(&'static str, RepairRole, StepBody)> {
    let Some(template) = fault.action.injection().and_then(|template| replacement(template, repair)) else {
        return Vec::new();
    };
    let cluster = fault.action.cluster().map(str::to_owned);
    let sleep = SleepStep { duration: PAUSE, until: None, pause_loads: true };
    let wait = WaitStep {
        cluster: cluster.clone(),
        object_ref: repair.replace_pods_of.clone(),
        success_condition: IS_READY.into(),
        failure_condition: None,
    };
    let inject = InjectStep { cluster, template };
    vec![
        ("pause", RepairRole::Pause, StepBody { sleep: Some(sleep.into()), ..StepBody::default() }),
        ("resume", RepairRole::Trial, StepBody { wait: Some(wait.into()), ..StepBody::default() }),
        ("replace", RepairRole::Replacement, StepBody { inject: Some(inject.into()), ..StepBody::default() }),
    ]
}

/// Returns the template of the replacement for that of a fault, or `None` if the fault waits for no load or selects no pods.
fn replacement(fault: &Value, repair: &Repair) -> Option<Value> {
    let (own, mut target) = (&fault["recovery"], fault["target"].clone());
    own.get("load").or(own.get("monitor"))?;
    if ExperimentKind::of(fault) == Some(ExperimentKind::ReplaceDependency) {
        let ResourceRef { kind, name, .. } = &repair.replace_pods_of;
        target = json!({"selector": {}, "owner": {"kind": kind, "name": name}, "percent": 100});
    }
    target.get("selector").or(target.get("owner"))?;
    if target.get("kind").is_some_and(|kind| kind != "Pod") {
        return None;
    }
    let mut recovery = json!({ "objectRef": repair.replace_pods_of, "successCondition": IS_READY, "timeout": TIMEOUT,
    });
    for (field, name) in ["load", "monitor"].into_iter().filter_map(|field| Some((field, own.get(field)?))) {
        recovery[field] = name.clone();
    }
    Some(json!({"target": target, "podKill": {"oneByOne": true}, "recovery": recovery}))
}
