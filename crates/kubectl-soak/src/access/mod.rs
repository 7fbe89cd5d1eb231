//! Service accounts that manifests name, and the roles that they need.
//!
//! This folder may use the input. It needs a cluster only for custom kinds.

mod kinds;
mod roles;
#[cfg(test)]
mod tests;

use serde_json::{Value, json};

use crate::input::{
    runs::{Templates, parse, plan_run},
    schema,
};
pub use kinds::Kinds;
pub use roles::{render, render_test_accounts};
use soak_api::{FailureInjectionSpec, SoakRunSpec, SoakSearch, spec::soakschedule::SoakScheduleSpec};
use soak_expr::Scope;
use soak_plan::{
    Plan, PlanError,
    permissions::{self, Requirements},
    search,
};

/// Values for the fields that a manifest leaves open.
#[derive(Clone, Debug, educe::Educe)]
#[educe(Default)]
pub struct Target {
    /// Namespace of objects without one.
    #[educe(Default = "default")]
    pub namespace: String,
    /// Service account of the runs of a template.
    #[educe(Default = "soak")]
    pub service_account: String,
    /// Parameters of the runs of a template.
    pub parameters: Vec<(String, String)>,
}

/// Service account with everything that one object needs from it.
#[derive(Debug)]
pub struct Account {
    pub namespace: String,
    pub name: String,
    /// Name of the roles and bindings. It differs between objects, so that applying the role of one takes nothing from another.
    pub role: String,
    pub requirements: Requirements,
}

/// Returns the service accounts of an object. Objects of other groups have none.
pub fn accounts(object: &Value, templates: &Templates, target: &Target) -> Result<Vec<Account>, PlanError> {
    let object = &schema::with_defaults(object);
    let (metadata, spec) = (&object["metadata"], &object["spec"]);
    let namespace = metadata["namespace"].as_str().unwrap_or(&target.namespace);
    let owner =
        metadata["name"].as_str().or(metadata["generateName"].as_str()).unwrap_or_default().trim_end_matches('-');
    // Objects of different kinds can have the same name. No name of an object has a colon.
    let suffix = match object["kind"].as_str() {
        Some("SoakSchedule") => ":schedule",
        Some("SoakTemplate") => ":template",
        Some("SoakSearch") => ":search",
        Some("FailureInjection") => ":injection",
        _ => "",
    };
    let account = |name: String, requirements| {
        let role = if name.contains(owner) { format!("{name}{suffix}") } else { format!("{name}-{owner}{suffix}") };
        Account { namespace: namespace.to_owned(), name, role, requirements }
    };
    let for_run = |spec: &Value, path: &str| {
        let missing = || PlanError::new("spec.templateRef", "the template is required; add its file with --filename");
        let with_path = |field: &str| field.replacen("spec.", path, 1);
        let planned = plan_run(spec, templates).and_then(|planned| planned.ok_or_else(missing));
        let (spec, plan) = planned.map_err(|error| PlanError::new(with_path(&error.path), error.problem))?;
        let mut requirements = run_requirements(&spec, &plan, namespace);
        let fields = requirements.known.iter_mut().map(|it| &mut it.field).chain(&mut requirements.unknown);
        fields.for_each(|field| *field = with_path(field));
        Ok::<_, PlanError>(account(spec.service_account_name, requirements))
    };
    Ok(match object["kind"].as_str() {
        Some("SoakRun") => vec![for_run(spec, "spec.")?],
        Some("SoakTemplate") => {
            let parameters = target.parameters.iter().map(|(name, value)| json!({"name": name, "value": value}));
            let (reference, parameters) = (json!({"name": owner}), parameters.collect::<Value>());
            let run = json!({"serviceAccountName": target.service_account, "templateRef": reference, "parameters": parameters});
            vec![for_run(&run, "spec.runSpec.")?]
        }
        Some("SoakSchedule") => {
            let schedule = soak_generator::fleet::with_any_workload(parse::<SoakScheduleSpec>(spec)?)?;
            let mut run = schedule.run_template.spec.as_object().cloned().unwrap_or_default();
            run.entry("serviceAccountName").or_insert_with(|| schedule.service_account_name.clone().into());
            let own = account(schedule.service_account_name.clone(), permissions::for_schedule(&schedule));
            combine(for_run(&run.into(), "spec.runTemplate.spec.")?, own)
        }
        Some("SoakSearch") => {
            let parsed = SoakSearch::new(
                owner,
                serde_json::from_value(spec.clone()).map_err(|it| PlanError::new("spec", it.to_string()))?,
            );
            let [first, last] = search::outer_runs(&parsed).map(|run| for_run(&run["spec"], "spec.runTemplate.spec."));
            let (mut runs, mut further) = (first?, last?.requirements.known);
            further.retain(|it| !runs.requirements.known.contains(it));
            runs.requirements.known.append(&mut further);
            combine(runs, account(parsed.spec.service_account_name.clone(), permissions::for_search(&parsed.spec)))
        }
        Some("FailureInjection") => {
            let injection: FailureInjectionSpec = parse(spec)?;
            vec![account(injection.service_account_name.clone(), permissions::for_injection(&injection))]
        }
        _ => Vec::new(),
    })
}

/// Returns the account of some runs and that of their owner, which can be the same.
fn combine(mut runs: Account, mut owner: Account) -> Vec<Account> {
    if owner.name != runs.name {
        return vec![runs, owner];
    }
    runs.requirements.known.append(&mut owner.requirements.known);
    vec![runs]
}

/// Joins the accounts whose roles have the same name, such as those of the runs `soak` and `oak`, so that no role replaces another.
pub fn merge(accounts: Vec<Account>) -> Vec<Account> {
    let mut merged: Vec<Account> = Vec::new();
    for mut account in accounts {
        let is_same =
            |it: &&mut Account| it.namespace == account.namespace && it.name == account.name && it.role == account.role;
        match merged.iter_mut().find(is_same) {
            Some(first) => {
                first.requirements.known.append(&mut account.requirements.known);
                first.requirements.unknown.append(&mut account.requirements.unknown);
            }
            None => merged.push(account),
        }
    }
    merged
}

/// Returns the requirements of a run. They hold for each of its attempts and cycles, so no name depends on those.
pub fn run_requirements(spec: &SoakRunSpec, plan: &Plan, namespace: &str) -> Requirements {
    let scope = Scope::new().with("run", json!({"namespace": namespace})).with("params", json!(plan.parameters));
    permissions::for_run(spec, plan, &scope)
}
