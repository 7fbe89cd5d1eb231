//! Steps that `onNotRecovered` adds to a phase. Each one replaces the targets of a fault from which a load has not recovered.

use serde_json::{Value, json};

use super::{StepGroup, StepPlan, step::parse_step};
use crate::{PlanError, run::references::KnownNames};
use soak_api::{
    Reason, StepBody,
    spec::{phase::Repair, step::InjectStep},
};

/// Time within which the new pods must be ready.
const TIMEOUT: &str = "10m";

/// Part that a step has in the repair of a system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepairRole {
    /// Fault whose failure fails the cycle, but doesn't end it.
    Fault,
    /// Step that runs only if the load has not recovered from the fault before it.
    Replacement,
}

/// Returns the steps and groups of a phase, with a replacement after each single fault that waits for a load. `path` is that of the field.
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
        let Some(template) = fault.action.injection().and_then(|template| replacement(template, repair)) else {
            continue;
        };
        let body = StepBody {
            when: Some(format!("steps[{:?}].reason == '{}'", fault.path, Reason::NotRecovered)),
            inject: Some(InjectStep { cluster: fault.action.cluster().map(str::to_owned), template }.into()),
            ..StepBody::default()
        };
        let step = parse_step(format!("{}/replace", fault.path), false, &body, path, names)?;
        names.add_step(&step.path);
        new_steps[first].continue_on_failure = true;
        new_steps[first].repair = Some(RepairRole::Fault);
        new_groups.push(StepGroup::single(new_steps.len(), false));
        new_steps.push(StepPlan { repair: Some(RepairRole::Replacement), ..step });
    }
    if new_steps.len() == steps.len() && !names.is_template() {
        return Err(PlanError::new(
            path,
            "requires an inject step with recovery.load and a target with a selector or an owner, which is not in the background or in a group",
        ));
    }
    Ok((new_steps, new_groups))
}

/// Returns the template of the replacement for that of a fault, or `None` if the fault waits for no load or selects no pods.
fn replacement(fault: &Value, repair: &Repair) -> Option<Value> {
    let (load, target) = (fault["recovery"].get("load")?, &fault["target"]);
    target.get("selector").or(target.get("owner"))?;
    if target.get("kind").is_some_and(|kind| kind != "Pod") {
        return None;
    }
    let recovery = json!({
        "load": load, "objectRef": repair.replace_pods_of, "successCondition": "ready(object)", "timeout": TIMEOUT,
    });
    Some(json!({"target": target, "podKill": {}, "recovery": recovery}))
}
