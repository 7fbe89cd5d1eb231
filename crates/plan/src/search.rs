//! Runs of a search: their manifests, and the checks of the question against the run template.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::{Plan, PlanError, run, run::template};
use soak_api::{
    SoakRunSpec, SoakSearch,
    spec::{
        fields::check_run,
        soakrun::RunInjection,
        soaksearch::{FaultSet, MAX_CHECKS, Question},
        soaktemplate::{SoakTemplateSpec, TemplateParameter},
    },
    status::search::SearchCheck,
};
use soak_expr::blocking::run_blocking;

const RUN: &str = "spec.runTemplate.spec";
/// Fields with which a run would never have a result, or would lose it.
const FORBIDDEN_FIELDS: [&str; 4] = ["abort", "dryRun", "suspend", "ttlAfterFinished"];
/// Values of `comparison.placeParameter`.
const PLACES: [&str; 2] = ["a", "b"];

/// Data of a valid search that comes from its run template.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SearchPlan {
    /// Digests of the runs at both ends. Runs with another template can't be compared.
    pub digest: String,
    /// Names of the injections that the search turns on and off.
    pub injections: Vec<String>,
    /// Checks whose values the search keeps.
    pub checks: Vec<SearchCheck>,
    /// All injections of the run, with the parameters of its template.
    all_injections: Vec<RunInjection>,
}

/// Returns the name of the `SoakTemplate` of the runs.
pub fn template_name(search: &SoakSearch) -> Option<&str> {
    search.spec.run_template.spec["templateRef"]["name"].as_str()
}

/// Returns the manifests of the runs at both ends of the search, before it changes their injections.
pub fn outer_runs(search: &SoakSearch) -> [Value; 2] {
    let [first, last] = match search.spec.question() {
        Some(Question::FirstBad(it)) => [0, u32::try_from(it.values.len().saturating_sub(1)).unwrap_or(0)],
        Some(Question::Capacity(it)) => [it.min, it.max],
        _ => [0, 1],
    };
    [(0, first), (1, last)].map(|(index, candidate)| SearchPlan::default().run(search, index, candidate))
}

/// Checks the parts of a search that don't depend on its `SoakTemplate`.
///
/// # Errors
///
/// Returns the first invalid field.
pub fn check(search: &SoakSearch) -> Result<(), PlanError> {
    let spec = &search.spec;
    check_run(&spec.run_template.spec, RUN).map_err(PlanError::unknown_field)?;
    let is_set = |field: &&str| !matches!(spec.run_template.spec[*field], Value::Null | Value::Bool(false));
    if let Some(field) = FORBIDDEN_FIELDS.into_iter().find(is_set) {
        return Err(PlanError::new(format!("{RUN}.{field}"), "must be unset, because the search controls its runs"));
    }
    run::notifications::check_for_search(spec.notifications.as_ref())?;
    let unique = |path: &str, names: &[String]| {
        let mut known = BTreeSet::new();
        let repeated = names.iter().find(|name| !known.insert(*name));
        repeated.map_or(Ok(()), |name| Err(PlanError::new(path, format!("`{name}` must occur only once"))))
    };
    match spec.question() {
        Some(Question::FirstBad(it)) => unique("spec.firstBad.values", &it.values),
        Some(Question::MinimalFaults(it)) => unique("spec.minimalFaults.injections", &it.injections),
        Some(Question::Capacity(_)) => Ok(()),
        Some(Question::Comparison(it)) if it.place_parameter.as_ref() == Some(&it.parameter) => {
            Err(PlanError::new("spec.comparison.placeParameter", "must differ from parameter"))
        }
        Some(Question::Comparison(it)) if it.pairs.saturating_mul(2) > spec.max_runs => {
            Err(PlanError::new("spec.maxRuns", format!("must be at least twice the number of pairs, {}", it.pairs)))
        }
        Some(Question::Comparison(it)) => unique("spec.comparison.checks", &it.checks),
        None => Err(PlanError::new("spec", "one of firstBad, minimalFaults, capacity and comparison is required")),
    }
}

/// Returns the spec of a run of the search, with the fields of its template.
///
/// # Errors
///
/// Returns the first invalid field.
pub fn resolve(run: &Value, template: Option<&SoakTemplateSpec>) -> Result<SoakRunSpec, PlanError> {
    let spec: SoakRunSpec = serde_path_to_error::deserialize(&run["spec"])
        .map_err(|error| PlanError::new(format!("{RUN}.{}", error.path()), error.inner().to_string()))?;
    let Some(template) = template else { return Ok(spec) };
    template::resolve(template, &spec, &template::specified_fields(&run["spec"])).map_err(in_run_template)
}

fn in_run_template(error: PlanError) -> PlanError {
    match error.path.strip_prefix("spec") {
        Some(field) => PlanError::new(format!("{RUN}{field}"), error.problem),
        None => error,
    }
}

/// Checks that the runs declare each parameter that the search sets, and accept its values.
///
/// # Errors
///
/// Returns the first invalid field.
pub fn check_parameters(search: &SoakSearch, template: Option<&SoakTemplateSpec>) -> Result<(), PlanError> {
    let own = search.spec.run_template.spec["parameters"].as_array().into_iter().flatten();
    let own = own.filter_map(|it| Some(TemplateParameter { name: it["name"].as_str()?.into(), ..Default::default() }));
    let declared = template.map_or_else(|| own.collect(), |template| template.parameters.clone());
    let check = |path: &str, name: &String, values: &[String]| {
        let Some(parameter) = declared.iter().find(|it| it.name == *name) else {
            let names: Vec<&str> = declared.iter().map(|it| it.name.as_str()).collect();
            let problem = format!("must be a parameter that the run or its template declares {}", available(&names));
            return Err(PlanError::new(path, problem));
        };
        // Hundreds of evaluations of the rule could take minutes. A run that violates it is skipped.
        let parameter = TemplateParameter { rule: None, ..parameter.clone() };
        let mut constants = values.iter().filter(|value| !value.contains("${"));
        constants.try_for_each(|value| template::check_value(&parameter, value)).map_err(|it| PlanError::new(path, it))
    };
    match search.spec.question() {
        Some(Question::FirstBad(it)) => check("spec.firstBad.parameter", &it.parameter, &it.values),
        Some(Question::Capacity(it)) => {
            check("spec.capacity.parameter", &it.parameter, &[it.min, it.max].map(|it| it.to_string()))
        }
        Some(Question::Comparison(it)) => {
            check("spec.comparison.parameter", &it.parameter, &[it.baseline.clone(), it.candidate.clone()])?;
            let check_place = |name| check("spec.comparison.placeParameter", name, &PLACES.map(String::from));
            it.place_parameter.as_ref().map_or(Ok(()), check_place)
        }
        Some(Question::MinimalFaults(_)) | None => Ok(()),
    }
}

fn available(names: &[&str]) -> String {
    format!("(available: {})", if names.is_empty() { "none".into() } else { names.join(", ") })
}

impl SearchPlan {
    /// Parses the resolved specs of the [`outer_runs`]. They must match the schema of runs.
    ///
    /// # Errors
    ///
    /// Returns the first invalid field.
    pub fn parse(search: &SoakSearch, [first, last]: &[SoakRunSpec; 2]) -> Result<Self, PlanError> {
        let plan = run_blocking(|| Plan::check(last).and_then(|_| Plan::check(first))).map_err(in_run_template)?;
        let checks = plan.criteria.checks.iter().map(|it| SearchCheck {
            name: it.name.clone(),
            unit: it.unit.into(),
            min: Some(it.range.min).filter(|min| min.is_finite()),
            max: Some(it.range.max).filter(|max| max.is_finite()),
        });
        let mut this = Self { digest: [first, last].map(run::digest).join(" "), ..Self::default() };
        let find = |path: &str, requested: &[String], known: &[&str]| {
            let Some(name) = requested.iter().find(|name| !known.contains(&name.as_str())) else { return Ok(()) };
            Err(PlanError::new(path, format!("the run has no entry named {name} {}", available(known))))
        };
        match search.spec.question() {
            Some(Question::MinimalFaults(it)) => {
                let names: Vec<&str> = first.injections.iter().map(|it| it.name.as_str()).collect();
                if names.is_empty() {
                    return Err(PlanError::new("spec.minimalFaults", "the run must have its faults in injections"));
                }
                find("spec.minimalFaults.injections", &it.injections, &names)?;
                let selected = names.into_iter().map(String::from);
                this.injections =
                    selected.filter(|name| it.injections.is_empty() || it.injections.contains(name)).collect();
                this.all_injections.clone_from(&first.injections);
            }
            Some(Question::Capacity(_)) => this.checks = checks.take(MAX_CHECKS).collect(),
            Some(Question::Comparison(it)) => {
                let names: Vec<&str> = plan.criteria.checks.iter().map(|it| it.name.as_str()).collect();
                find("spec.comparison.checks", &it.checks, &names)?;
                if it.place_parameter.is_some() && first.mutex.is_some() && first.mutex == last.mutex {
                    let problem = "requires runs without a common mutex, because they are active at the same time";
                    return Err(PlanError::new("spec.comparison.placeParameter", problem));
                }
                this.checks = checks.filter(|check| it.checks.contains(&check.name)).collect();
            }
            Some(Question::FirstBad(_)) | None => {}
        }
        Ok(this)
    }

    /// Returns the manifest of the run with an index in `status.runs`.
    pub fn run(&self, search: &SoakSearch, index: usize, candidate: u32) -> Value {
        let (spec, mut run) = (&search.spec, search.run(index));
        let Some(question) = spec.question() else { return run };
        let (fields, value) = (&mut run["spec"], question.describe(candidate, &self.injections));
        match question {
            Question::FirstBad(it) => set_parameter(fields, &it.parameter, &value),
            Question::MinimalFaults(_) if self.all_injections.is_empty() => {}
            Question::MinimalFaults(_) => fields["injections"] = json!(self.injections_of(FaultSet(candidate))),
            Question::Capacity(it) => set_parameter(fields, &it.parameter, &value),
            Question::Comparison(it) => {
                set_parameter(fields, &it.parameter, &value);
                it.place_parameter.iter().for_each(|name| set_parameter(fields, name, PLACES[index % 2]));
            }
        }
        if matches!(question, Question::FirstBad(_) | Question::MinimalFaults(_)) {
            // Failures come in groups, so only the first one of a deployment is independent evidence.
            fields["failurePolicy"] = json!({"stopOnFailure": true});
        }
        run
    }

    /// Returns all injections. Those that are off keep their entry, because expressions and checks can refer to them.
    fn injections_of(&self, active: FaultSet) -> Vec<RunInjection> {
        let off = active.complement().select(&self.injections);
        let mut all = self.all_injections.clone();
        all.iter_mut().filter(|it| off.contains(&it.name)).for_each(|it| it.when = Some("false".into()));
        all
    }
}

fn set_parameter(spec: &mut Value, name: &str, value: &str) {
    let mut parameters = spec["parameters"].as_array().cloned().unwrap_or_default();
    parameters.retain(|parameter| parameter["name"] != name);
    parameters.push(json!({"name": name, "value": value}));
    spec["parameters"] = parameters.into();
}

/// Checks a search and its runs without a cluster.
///
/// # Errors
///
/// Returns the first invalid field.
pub fn validate(search: &SoakSearch, template: Option<&SoakTemplateSpec>) -> Result<SearchPlan, PlanError> {
    check(search)?;
    check_parameters(search, template)?;
    let [first, last] = outer_runs(search);
    SearchPlan::parse(search, &[resolve(&first, template)?, resolve(&last, template)?])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn template() -> SoakTemplateSpec {
        let injection = |name: &str| {
            let fault = json!({"target": {"apiVersion": "v1", "kind": "Pod", "name": name}, "podKill": {}});
            json!({"name": name, "phase": "p", "initialDelay": "${params.rate}s", "template": fault})
        };
        serde_json::from_value(json!({
            "parameters": [{"name": "version", "default": "1"}, {"name": "place", "default": "a"},
                {"name": "rate", "type": "Integer", "default": "3", "maximum": "100"}],
            "runSpec": {
                "cycles": 5, "mutex": {"name": "shop"}, "injections": [injection("x"), injection("y"), injection("z")],
                "phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}],
                "criteria": {"checks": [{"name": "time", "metric": "cycle", "statistic": "Mean", "max": "2s"}]},
            },
        }))
        .unwrap()
    }

    fn search(mut spec: Value) -> SoakSearch {
        spec["serviceAccountName"] = "soak".into();
        spec["runTemplate"]["spec"]["templateRef"] = json!({"name": "t"});
        serde_json::from_value(json!({"metadata": {"name": "s", "uid": "abcdefg"}, "spec": spec})).unwrap()
    }

    #[test]
    fn run_turns_off_only_selected_injections_that_candidate_lacks() {
        let search = search(json!({"minimalFaults": {"injections": ["z", "x"]}}));
        let run = validate(&search, Some(&template())).unwrap().run(&search, 6, 0b10);
        assert_eq!(
            (&run["metadata"]["name"], &run["metadata"]["labels"]["soak.dev/search"]),
            (&json!("s-abcde-7"), &json!("s"))
        );
        let spec = resolve(&run, Some(&template())).unwrap();
        let conditions: Vec<_> = spec.injections.iter().map(|it| it.when.as_deref()).collect();
        assert_eq!(conditions, [Some("false"), None, None]);
        assert!(spec.failure_policy.stop_on_failure && Plan::parse(&spec).is_ok());
    }

    #[test]
    fn invalid_search_names_field_and_cure() {
        let comparison = |field: &str, value: Value| {
            let mut it = json!({"parameter": "version", "baseline": "1", "candidate": "2", "checks": ["time"]});
            it[field] = value;
            json!({"comparison": it})
        };
        let with_run = |spec: Value| json!({"minimalFaults": {}, "runTemplate": {"spec": spec}});
        let body = json!({"secretName": "s", "body": {"text": "${notification.txt}"}});
        for (spec, expected) in [
            (json!({"firstBad": {"parameter": "tag", "values": ["1", "2"]}}), "(available: version, place, rate)"),
            (json!({"firstBad": {"parameter": "version", "values": ["1", "1"]}}), "values: `1` must occur only once"),
            (json!({"firstBad": {"parameter": "rate", "values": ["1", "x", "3"]}}), "`x` must be a whole number"),
            (json!({"capacity": {"parameter": "rate", "min": 1, "max": 101}}), "`101` must be at most 100"),
            (json!({"minimalFaults": {"injections": ["w"]}}), "no entry named w (available: x, y, z)"),
            (with_run(json!({"injections": []})), "spec.minimalFaults: the run must have its faults in injections"),
            (with_run(json!({"ttlAfterFinished": "1s"})), "spec.runTemplate.spec.ttlAfterFinished: must be unset"),
            (with_run(json!({"cycle": 1})), "spec.runTemplate.spec.cycle: unknown field"),
            (json!({"minimalFaults": {}, "notifications": body}), "notification.txt: no such field"),
            (comparison("checks", json!(["p99"])), "spec.comparison.checks: the run has no entry named p99"),
            (comparison("placeParameter", json!("place")), "requires runs without a common mutex"),
            (comparison("pairs", json!(101)), "spec.maxRuns: must be at least twice the number of pairs"),
        ] {
            let error = validate(&search(spec), Some(&template())).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
