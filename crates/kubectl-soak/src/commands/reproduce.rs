//! Creates the manifest of a run that repeats one step with its recorded inputs.

use std::{
    collections::{BTreeMap, HashMap},
    ops::Range,
    sync::LazyLock,
};

use regex::{Captures, Regex};
use serde_json::{Map, Value, json};

use crate::report::RunRecords;
use soak_api::{SoakRun, checkpoint::SectionKind, records::CycleRecord};
use soak_plan::{
    Plan,
    run::{self, StepItem},
};

/// Fields of a spec that affect other steps or the number of cycles.
const OMITTED_FIELDS: [&str; 18] = [
    "cycles",
    "duration",
    "cooldown",
    "failurePolicy",
    "setup",
    "cleanup",
    "phases",
    "injections",
    "loads",
    "monitors",
    "criteria",
    "baseline",
    "notifications",
    "snapshots",
    "templateRef",
    "suspend",
    "abort",
    "rerunToken",
];
/// Fields whose whole value is an expression.
const EXPRESSION_FIELDS: [&str; 3] = ["successCondition", "failureCondition", "expression"];
/// Fields of a step that could skip it, repeat it or hide its failure.
const OMITTED_STEP_FIELDS: [&str; 5] = ["when", "retry", "continueOnFailure", "background", "readyCondition"];

/// Matches embedded expressions. Also matches the escape sequence `$${`, so that it can be skipped.
static EMBEDDED_EXPRESSION: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"\$\$\{|\$\{[^}]*\}").ok());
/// Matches string literals, so that they can be skipped, and references to recorded values. The groups of outputs are the names of the step
/// and of the output, each in four notations. References without these groups can't be replaced.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    let key = r#"(?:\.([A-Za-z_]\w*)|\.`([^`]*)`|\["([^"]*)"\]|\['([^']*)'\])"#;
    let literal = r#""(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'"#;
    let output = format!(r"\b(?<has>has\(\s*)?steps{key}\.outputs{key}");
    Regex::new(&format!(r"{literal}|\bcycle\.number\b|{output}|\b(?:steps|phases)\s*[.\[]")).expect("a valid pattern")
});

/// Returns the manifest of a run that executes only the given step.
///
/// The outputs of earlier steps, the number of the cycle and the roles are those of the record. Parameters come from the spec, because
/// they can contain images and commands, and tenants can write records. For the same reason, the status must confirm the roles.
///
/// # Errors
///
/// Returns an error if the step doesn't exist, if its spec has changed, or if it needs a value that the record doesn't contain.
pub fn manifest(run: &SoakRun, records: &RunRecords, record: &CycleRecord, step: &str) -> Result<Value, String> {
    let spec = trusted_spec(run, records, record)?;
    let no_step = || format!("step {step} does not exist; use the format PHASE/STEP or PHASE/GROUP/MEMBER");
    let (phase, path) = step.split_once('/').ok_or_else(no_step)?;
    let (steps, timeout) = match record.section {
        SectionKind::Setup => (&spec["setup"], Value::Null),
        SectionKind::Cleanup => (&spec["cleanup"], Value::Null),
        SectionKind::Cycle => {
            let phase = find_by_name(&spec["phases"], phase).ok_or_else(no_step)?;
            (&phase["steps"], phase["timeout"].clone())
        }
    };
    let found = match path.split_once('/') {
        None => find_by_name(steps, path),
        Some((group, member)) => find_by_name(steps, group).and_then(|group| {
            if group["forEach"].is_null() { find_by_name(&group["parallel"], member) } else { Some(group) }
        }),
    };
    let mut step_spec = found.cloned().ok_or_else(no_step)?;
    if !step_spec["forEach"].is_null() {
        let item = find_item(&spec, record, phase, path).ok_or_else(no_step)?;
        step_spec["forEach"] = json!({"items": [item.replace("${", "$${")]});
    }
    if let Some(fields) = step_spec.as_object_mut() {
        fields.retain(|field, _| !OMITTED_STEP_FIELDS.contains(&field.as_str()));
    }
    Inputs::from_record(record, step).substitute(&mut step_spec, false)?;
    // The names of the setup and the cleanup are reserved.
    let mut phase_spec =
        json!({"name": if record.section == SectionKind::Cycle { phase } else { "main" }, "steps": [step_spec]});
    if !timeout.is_null() {
        phase_spec["timeout"] = timeout;
    }
    let mut fields: Map<String, Value> = spec.as_object().cloned().unwrap_or_default();
    fields.retain(|field, _| !OMITTED_FIELDS.contains(&field.as_str()));
    fields.insert("cycles".into(), json!(1));
    fields.insert("phases".into(), json!([phase_spec]));
    // Otherwise, the roles are still those of the spec.
    if !spec["roleSwapPolicy"].is_null() && record.section != SectionKind::Setup {
        let roles = confirmed_roles(run, records, record).ok_or(
            "the roles of this cycle are unknown, because the status of the run has only the last ten cycles; rerun the whole run instead",
        )?;
        fields.insert("roles".into(), json!(roles));
    }
    // The retention of the store must not delete the original run to make room for this one.
    if let Some(Value::String(url)) = fields.get_mut("results").and_then(|it| it.pointer_mut("/objectStore/url")) {
        *url = format!("{}/_reproduced", url.strip_suffix('/').unwrap_or(url));
    }
    let new_spec = serde_json::from_value(json!(fields)).map_err(|error| error.to_string())?;
    Plan::parse(&new_spec)
        .map_err(|error| format!("the step can't run alone: {error}; rerun the whole run instead"))?;
    let name = path.rsplit('/').next().unwrap_or(path);
    let run_name = run.metadata.name.as_deref().unwrap_or_default();
    Ok(json!({
        "apiVersion": "soak.dev/v1alpha1",
        "kind": "SoakRun",
        "metadata": {"generateName": format!("{}-{name}-", run_name.get(..40).unwrap_or(run_name)), "namespace": run.metadata.namespace},
        "spec": fields,
    }))
}

/// Returns the spec that the attempt of a record ran. Tenants can write records, but only the operator can write a run's status.
fn trusted_spec(run: &SoakRun, records: &RunRecords, record: &CycleRecord) -> Result<Value, String> {
    let digest = run.status.as_ref().map_or("", |status| &status.spec_digest);
    if record.environment.spec_digest != digest {
        return Err("the spec of the run has changed since this attempt; rerun the whole run instead".into());
    }
    if !run.spec.needs_resolution() || run::digest(&run.spec) == digest {
        return Ok(json!(run.spec));
    }
    // The run has only a reference. The record of its resolved spec counts if the status has the same digest.
    let manifest = records.summary.as_ref().and_then(|summary| summary.provenance.as_ref());
    let spec = manifest.and_then(|manifest| serde_json::from_value(manifest.spec.clone()?).ok());
    let spec = spec.filter(|spec| run::digest(spec) == digest);
    spec.map(|spec| json!(spec)).ok_or_else(|| {
        "the resolved spec of the run is not available yet; wait until the run has finished, or rerun the whole run"
            .into()
    })
}

/// Returns the roles during a section if the status of the run confirms them. A forged record could otherwise direct a step to another
/// cluster.
fn confirmed_roles<'a>(
    run: &'a SoakRun,
    records: &RunRecords,
    record: &'a CycleRecord,
) -> Option<&'a BTreeMap<String, String>> {
    let status = run.status.as_ref().filter(|status| status.attempt == record.run.attempt)?;
    if record.section == SectionKind::Cleanup {
        return Some(&status.roles);
    }
    let digest = records.digests.get(&record.cycle)?;
    let is_confirmed = status.recent_cycles.iter().any(|it| it.number == record.cycle && it.digest == *digest);
    is_confirmed.then_some(&record.environment.roles)
}

/// Returns the item for which a step with `forEach` ran.
fn find_item(spec: &Value, record: &CycleRecord, phase: &str, path: &str) -> Option<String> {
    let plan = Plan::parse(&serde_json::from_value(spec.clone()).ok()?).ok()?;
    match plan.step(record.section, phase, path)?.item.as_ref()? {
        StepItem::Value(item) => item.as_str().map(str::to_owned),
        StepItem::Object { list, index } => {
            let step = record.phases.iter().flat_map(|phase| &phase.steps).rfind(|step| step.name == *list)?;
            json!(step.outputs.get("names")?).as_str()?.split(',').nth(*index).map(str::to_owned)
        }
    }
}

fn find_by_name<'a>(list: &'a Value, name: &str) -> Option<&'a Value> {
    list.as_array()?.iter().find(|item| item["name"] == name)
}

/// Puts a whole number in `${...}` into parentheses, because `${7}` can be the argument of a script.
fn protect_number(embedded: String) -> String {
    match embedded.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')) {
        Some(number) if number.bytes().all(|byte| byte.is_ascii_digit()) => format!("${{({number})}}"),
        _ => embedded,
    }
}

/// Recorded values that replace references in expressions.
struct Inputs {
    /// Outputs as JSON, by the names of the step and of the output.
    outputs: HashMap<(String, String), String>,
    cycle: String,
}

impl Inputs {
    /// Reads the outputs of the steps that ran before the given one.
    fn from_record(record: &CycleRecord, step: &str) -> Self {
        let all = record.phases.iter().flat_map(|phase| phase.steps.iter().map(move |it| (&phase.name, it)));
        let earlier = all.take_while(|(phase, it)| format!("{phase}/{}", it.name) != step);
        let mut outputs: HashMap<(String, String), String> = HashMap::new();
        for (_, step) in earlier {
            // As in the run, a step hides the steps of earlier phases that have the same name.
            outputs.retain(|(name, _), _| *name != step.name);
            for (output, value) in &step.outputs {
                outputs.insert((step.name.clone(), output.clone()), json!(value).to_string());
            }
        }
        Self { outputs, cycle: record.cycle.to_string() }
    }

    fn substitute(&self, value: &mut Value, bare: bool) -> Result<(), String> {
        match value {
            Value::Object(fields) => {
                for (name, field) in fields {
                    let outputs = name == "outputs";
                    self.substitute(
                        field,
                        outputs || (EXPRESSION_FIELDS.contains(&name.as_str()) || (bare && name == "value")),
                    )?;
                }
                Ok(())
            }
            Value::Array(items) => items.iter_mut().try_for_each(|item| self.substitute(item, bare)),
            Value::String(text) if bare && !text.contains("${") => {
                *text = self.substitute_expression(text)?;
                Ok(())
            }
            Value::String(text) => {
                let mut problem = None;
                if let Some(embedded) = &*EMBEDDED_EXPRESSION {
                    let replaced = embedded.replace_all(text, |found: &Captures<'_>| {
                        if &found[0] == "$${" {
                            return found[0].to_owned();
                        }
                        let replaced = self.substitute_expression(&found[0]).unwrap_or_else(|error| {
                            problem = Some(error);
                            String::new()
                        });
                        if replaced == found[0] { replaced } else { protect_number(replaced) }
                    });
                    *text = replaced.into_owned();
                }
                problem.map_or(Ok(()), Err)
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => Ok(()),
        }
    }

    /// Replaces all references at once, because a recorded value can itself contain the text of a reference. The quotes of its replacement
    /// would end the string, so that the rest of the value becomes an expression.
    fn substitute_expression(&self, text: &str) -> Result<String, String> {
        let (mut is_complete, mut tested) = (true, Vec::new());
        let replaced = TOKEN.replace_all(text, |found: &Captures<'_>| {
            let token = &found[0];
            if token.starts_with(['"', '\'']) {
                return token.to_owned();
            }
            if token == "cycle.number" {
                return self.cycle.clone();
            }
            let name = |mut groups: Range<usize>| {
                groups.find_map(|group| found.get(group)).map(|name| name.as_str().to_owned())
            };
            let names = name(2..6).zip(name(6..10));
            let value = names.as_ref().and_then(|names| self.outputs.get(names));
            if found.name("has").is_some() {
                tested.push(names);
                // The closing parenthesis is not part of the token.
                return format!("({}", value.is_some());
            }
            is_complete &= value.is_some() || tested.contains(&names);
            // `has` keeps the expression from reading a missing output, but the type check must accept its replacement.
            value.cloned().unwrap_or_else(|| "dyn(null)".into())
        });
        if is_complete {
            return Ok(replaced.into_owned());
        }
        Err(format!("the record contains no value for {text}; rerun the whole run instead"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use soak_api::checkpoint::{CycleSummary, Outcome, RunState};

    #[expect(clippy::needless_pass_by_value, reason = "all arguments are literals")]
    fn step(name: &str, state: &str, outputs: Value) -> Value {
        json!({"name": name, "state": state, "attempts": 1, "outputs": outputs})
    }

    fn record() -> CycleRecord {
        let steps = [
            step("notes", "Succeeded", json!({"text": "steps['load-test'].outputs.id"})),
            step("load-test", "Succeeded", json!({"rows": 41, "id": "a\"b"})),
            step("warm-up/web", "Succeeded", json!({"pages": 3})),
            step("checks/rpo", "Failed", json!({})),
        ];
        serde_json::from_value(json!({
            "schema": "soak.dev/cycle-record/v1", "section": "Cycle", "cycle": 7, "outcome": "Failed", "truncated": false,
            "run": {"name": "nightly", "namespace": "team", "uid": "u", "attempt": 1}, "startedAt": "2026-01-01T00:00:00Z",
            "environment": {"kubernetesVersion": "", "operatorVersion": "", "specDigest": "", "specGeneration": 1,
                "parameters": {"image": "x:1"}, "roles": {"primary": "hub-b", "secondary": "hub-a"}},
            "phases": [{"name": "work", "attempts": 1, "startedAt": "2026-01-01T00:00:00Z", "outcome": "Failed", "steps": steps}],
        }))
        .unwrap()
    }

    fn reproduce(member: Value) -> Result<Value, String> {
        reproduce_stored(member, "stored")
    }

    /// Reproduces a step of a group. According to the status, the record of its cycle has the digest `stored`.
    #[expect(clippy::needless_pass_by_value, reason = "all arguments are literals")]
    fn reproduce_stored(member: Value, digest: &str) -> Result<Value, String> {
        reproduce_step(json!({"name": "checks", "parallel": [member]}), digest)
    }

    #[expect(clippy::needless_pass_by_value, reason = "all arguments are literals")]
    fn reproduce_step(checks: Value, digest: &str) -> Result<Value, String> {
        let mut run: SoakRun = serde_json::from_value(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "nightly", "namespace": "team"},
            "spec": {
                "serviceAccountName": "soak", "cycles": 20, "cooldown": "1m", "parameters": [{"name": "image", "value": "x:0"}],
                "clusters": [{"name": "hub-a"}, {"name": "hub-b"}],
                "results": {"objectStore": {"url": "s3://results/nightly/"}},
                "roles": {"primary": "hub-a", "secondary": "hub-b"}, "roleSwapPolicy": "AfterSuccess",
                "phases": [{"name": "work", "timeout": "5m", "steps": [
                    {"name": "load-test", "sleep": {"duration": "1s"}}, checks,
                ]}],
            },
        }))
        .unwrap();
        let record = record();
        let cycle = CycleSummary {
            failure: None,
            number: record.cycle,
            outcome: Outcome::Failed,
            reason: String::new(),
            started_at: record.started_at,
            duration_milliseconds: 0,
            digest: "stored".into(),
        };
        run.status = Some(RunState { attempt: 1, recent_cycles: vec![cycle], ..RunState::default() });
        let records = RunRecords { digests: [(record.cycle, digest.to_owned())].into(), ..RunRecords::default() };
        manifest(&run, &records, &record, "work/checks/rpo")
    }

    #[test]
    fn test_for_output_is_replaced_by_its_result() {
        let inputs = Inputs::from_record(&record(), "work/checks/rpo");
        let replaced = inputs.substitute_expression("has(steps.notes.outputs.text) && !has(steps.notes.outputs.rows)");
        assert_eq!(replaced.unwrap(), "(true) && !(false)");
    }

    #[test]
    fn step_that_tests_for_missing_output_is_reproduced() {
        let conditions = json!([{"expression": "!has(steps.notes.outputs.rows) || steps.notes.outputs.rows > 1"}]);
        let manifest = reproduce(json!({"name": "rpo", "assert": {"conditions": conditions}})).unwrap();
        Plan::parse(&serde_json::from_value(manifest["spec"].clone()).unwrap()).unwrap();
    }

    #[test]
    fn reproduced_step_has_inputs_of_its_cycle() {
        let rpo = json!({"name": "rpo", "retry": {"limit": 3}, "wait": {
            "objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "x-${cycle.number}-${steps['load-test'].outputs.id}"},
            "successCondition": "object.data.rows == steps[\"load-test\"].outputs.rows && steps.`load-test`.outputs.rows > 1",
        }});
        let manifest = reproduce(rpo).unwrap();
        let spec = &manifest["spec"];
        let _: soak_api::SoakRunSpec = serde_json::from_value(spec.clone()).unwrap();
        let step = &spec["phases"][0]["steps"][0];
        assert_eq!(step["wait"]["successCondition"], "object.data.rows == 41 && 41 > 1", "{manifest:#}");
        assert_eq!(step["wait"]["objectRef"]["name"], "x-${(7)}-${\"a\\\"b\"}");
        assert_eq!((&spec["cycles"], &spec["cooldown"], &step["retry"]), (&json!(1), &Value::Null, &Value::Null));
        assert_eq!(spec["roles"], json!({"primary": "hub-b", "secondary": "hub-a"}));
        assert_eq!(spec["parameters"], json!([{"name": "image", "value": "x:0"}]), "tenants can forge records");
        assert_eq!(manifest["metadata"], json!({"generateName": "nightly-rpo-", "namespace": "team"}));
    }

    #[test]
    fn reproduced_assertion_fails_again_without_affecting_stored_runs() {
        let assert = |expression: &str| json!({"conditions": [{"expression": expression}]});
        let step = |expression| json!({"name": "rpo", "continueOnFailure": true, "assert": assert(expression)});
        let spec = &reproduce(step("cycle.number > steps['load-test'].outputs.rows")).unwrap()["spec"];
        assert_eq!(spec["phases"][0]["steps"], json!([{"name": "rpo", "assert": assert("7 > 41")}]));
        assert_eq!(spec["results"]["objectStore"]["url"], "s3://results/nightly/_reproduced");
        assert!(reproduce(step("monitors.m.alerts == 0")).unwrap_err().contains("can't run alone"));
    }

    #[test]
    fn reproduced_step_reads_outputs_of_group_members() {
        let pod = json!({"image": "x", "args": ["${steps['warm-up/web'].outputs.pages}"]});
        let manifest = reproduce(json!({"name": "rpo", "pod": pod})).unwrap();
        assert_eq!(manifest["spec"]["phases"][0]["steps"][0]["pod"]["args"], json!(["${(3)}"]));
    }

    #[test]
    fn reproduced_script_distinguishes_recorded_numbers_from_its_arguments() {
        let pod = json!({"image": "x", "args": ["load ${1} ${cycle.number}"]});
        let manifest = reproduce(json!({"name": "rpo", "pod": pod})).unwrap();
        let script = manifest["spec"]["phases"][0]["steps"][0]["pod"]["args"][0].as_str().unwrap();
        assert_eq!(soak_expr::render_text(script, &soak_expr::Scope::new()).unwrap(), "load ${1} 7");
    }

    #[test]
    fn reproduced_item_is_the_only_one() {
        let pod =
            json!({"name": "checks", "forEach": {"items": ["rto", "rpo"]}, "pod": {"image": "x", "args": ["${item}"]}});
        let manifest = reproduce_step(pod, "stored").unwrap();
        let step = &manifest["spec"]["phases"][0]["steps"][0];
        assert_eq!((&step["forEach"], &step["pod"]["args"]), (&json!({"items": ["rpo"]}), &json!(["${item}"])));
    }

    /// Tenants can write records, but not the status of the run.
    #[test]
    fn forged_record_controls_neither_cluster_nor_expression() {
        let error = reproduce_stored(json!({"name": "rpo", "sleep": {"duration": "1s"}}), "forged").unwrap_err();
        assert!(error.contains("the roles of this cycle are unknown"), "{error}");
        let condition = "object.a == steps.notes.outputs.text && object.b != 'steps.notes.outputs.text'";
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "x"});
        let step = json!({"name": "rpo", "wait": {"objectRef": object, "successCondition": condition}});
        let manifest = reproduce(step).unwrap();
        assert_eq!(
            manifest["spec"]["phases"][0]["steps"][0]["wait"]["successCondition"],
            r#"object.a == "steps['load-test'].outputs.id" && object.b != 'steps.notes.outputs.text'"#
        );
    }

    #[test]
    fn missing_input_is_an_error() {
        let error =
            reproduce(json!({"name": "rpo", "pod": {"image": "x:${phases.before.durationMilliseconds}"}})).unwrap_err();
        assert!(
            error.contains("phases.before.durationMilliseconds") && error.contains("rerun the whole run"),
            "{error}"
        );
        let error = reproduce(json!({"name": "other", "sleep": {"duration": "1s"}})).unwrap_err();
        assert!(error.contains("PHASE/STEP"), "{error}");
    }

    #[test]
    fn reproduced_parameter_keeps_its_escape_sequence() {
        let parameters = json!([{"name": "path", "value": "$${HOME}"}]);
        let phases = json!([{"name": "work", "steps": [{"name": "notes", "sleep": {"duration": "1s"}}]}]);
        let spec = json!({"serviceAccountName": "soak", "cycles": 7, "parameters": parameters, "phases": phases});
        let run = SoakRun::new("nightly", serde_json::from_value(spec).unwrap());
        let mut record = record();
        record.environment.parameters = Plan::parse(&run.spec).unwrap().parameters;
        let manifest = manifest(&run, &RunRecords::default(), &record, "work/notes").unwrap();
        assert_eq!(manifest["spec"]["parameters"], parameters);
    }
}
