//! Specs of runs in files, with the fields of their templates.

use std::collections::BTreeMap;

use serde_json::Value;

use super::manifest::Manifest;
use soak_api::{SoakRunSpec, spec::soaktemplate::SoakTemplateSpec, stored::Upgradable};
use soak_plan::{Plan, PlanError, run::template};

/// Templates by name.
pub type Templates = BTreeMap<String, SoakTemplateSpec>;

/// Returns the valid templates in files.
pub fn templates(manifests: &[Manifest]) -> Templates {
    let templates = manifests.iter().filter(|it| it.value["kind"] == "SoakTemplate").filter_map(|it| {
        let spec = serde_json::from_value(it.value["spec"].clone()).ok()?;
        Some((it.value["metadata"]["name"].as_str()?.to_owned(), spec))
    });
    templates.collect()
}

pub fn parse<T: Upgradable>(spec: &Value) -> Result<T, PlanError> {
    PlanError::parse_spec(spec.clone())
}

/// Parses the spec of a run. Returns `None` without its template, because some of its fields are unknown.
pub fn plan_run(spec: &Value, templates: &Templates) -> Result<Option<(SoakRunSpec, Plan)>, PlanError> {
    let mut run: SoakRunSpec = parse(spec)?;
    if let Some(reference) = &run.template_ref {
        let Some(template) = templates.get(&reference.name) else { return Ok(None) };
        run = template::resolve(template, &run, &template::specified_fields(spec))?;
    }
    if let Some(test) = &run.test {
        soak_generator::check_test(test).map_err(|refusal| refusal.in_spec())?;
    }
    Plan::check(&run).map(|plan| Some((run, plan)))
}
