//! Specs of runs that refer to a template.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use serde_json::{Map, Value, json};

use super::{check_template, resolve_parameters};
use crate::PlanError;
use soak_api::{
    ConditionStatus, Duration, Reason, SoakRunSpec, SoakTemplate,
    limits::enforced,
    names::condition_type,
    spec::{
        fields::{ConstantType, check_run, replace_run_constants},
        soakrun::Parameter,
        soaktemplate::{ParameterType, SoakTemplateSpec, SoakTemplateStatus, TemplateParameter},
    },
    status::condition,
    text,
};
use soak_expr::{Condition, Scope, Template, VariableNames, blocking::run_blocking};

/// Maximum length of a condition's message in bytes.
const MAX_MESSAGE_BYTES: usize = 1_024;

/// Maximum total length of the expressions that are evaluated when a run is created from a template, with their results.
const MAX_EXPRESSION_BYTES: usize = 64 << 10;

/// Fields that only runs can set, because they identify the run or can change while it is active.
const RUN_ONLY_FIELDS: [&str; 9] = [
    "serviceAccountName",
    "templateRef",
    "parameters",
    "suspend",
    "resumeToken",
    "abort",
    "rerunToken",
    "ttlAfterFinished",
    "dryRun",
];

/// Returns the names of the fields that a spec sets. A parsed spec doesn't show whether a field was set to its default or not at all.
pub fn specified_fields(spec: &Value) -> BTreeSet<String> {
    let fields = spec.as_object().into_iter().flatten();
    fields.filter(|(_, value)| !value.is_null()).map(|(name, _)| name.clone()).collect()
}

/// Returns the spec of a run: that of the template, with the fields that the run sets. `specified` contains the names of those fields.
///
/// # Errors
///
/// Returns an error if a parameter is missing, unknown or has a value that the template doesn't accept, or if the result is not a valid
/// spec.
pub fn resolve(
    template: &SoakTemplateSpec,
    run: &SoakRunSpec,
    specified: &BTreeSet<String>,
) -> Result<SoakRunSpec, PlanError> {
    run_blocking(|| merge_with_run(template, run, specified))
}

fn merge_with_run(
    template: &SoakTemplateSpec,
    run: &SoakRunSpec,
    specified: &BTreeSet<String>,
) -> Result<SoakRunSpec, PlanError> {
    let path = "the template's spec.runSpec";
    let mut fields = template_fields(template, path)?;
    let mut parameters = merge_parameters(&template.parameters, run)?;
    // Runs can't set the parameters that the template computes.
    parameters.extend(computed_parameters(&mut fields, path)?);
    let values = resolve_parameters(&parameters)?;
    // Steps receive the evaluated values, so the template's rules apply to them.
    for parameter in &template.parameters {
        let value = values.get(&parameter.name).map_or("", String::as_str);
        check_value(parameter, value)
            .map_err(|problem| PlanError::new("spec.parameters", format!("{}: {problem}", parameter.name)))?;
    }
    let is_set = |name: &str| RUN_ONLY_FIELDS.contains(&name) || specified.contains(name);
    fields.retain(|name, _| !is_set(name));
    let mut merged = insert_parameters(fields, &values, path)?;
    // Fields with their default value are not serialized.
    merged.extend(spec_fields(run).into_iter().filter(|(name, _)| is_set(name)));
    merged.insert("parameters".into(), json!(parameters));
    parse_spec(merged, path)
}

/// Checks a template without a run.
///
/// # Errors
///
/// Returns the first problem that every run would have.
pub fn validate(template: &SoakTemplateSpec) -> Result<(), PlanError> {
    for (index, parameter) in template.parameters.iter().enumerate() {
        let path = format!("spec.parameters[{index}]");
        if let Some(rule) = &parameter.rule {
            Condition::parse(rule, &VariableNames::new(["value"]))
                .map_err(|error| PlanError::expression(format!("{path}.rule"), &error))?;
        }
        let bounds = [("minimum", &parameter.minimum), ("maximum", &parameter.maximum)];
        for (field, bound) in bounds.into_iter().filter_map(|(field, bound)| Some((field, bound.as_ref()?))) {
            let problem = match parse_number(parameter.type_, bound) {
                Ok(Some(_)) => continue,
                Ok(None) => "only the types Integer, Number and Duration can have this field".to_owned(),
                Err(expected) => format!("`{bound}` must be {expected}"),
            };
            return Err(PlanError::new(format!("{path}.{field}"), problem));
        }
        let number = |bound: &Option<String>| parse_number(parameter.type_, bound.as_ref()?).ok().flatten();
        if let (Some(minimum), Some(maximum)) = (number(&parameter.minimum), number(&parameter.maximum))
            && minimum > maximum
        {
            return Err(PlanError::new(format!("{path}.minimum"), "must not be greater than maximum"));
        }
        for value in &parameter.allowed_values {
            parse_number(parameter.type_, value)
                .map_err(|expected| PlanError::new(format!("{path}.enum"), format!("`{value}` must be {expected}")))?;
        }
        if let Some(default) = parameter.default.as_ref().filter(|default| !default.contains("${")) {
            check_value(parameter, default).map_err(|problem| PlanError::new(format!("{path}.default"), problem))?;
        }
    }
    let mut fields = template_fields(template, "spec.runSpec")?;
    let computed = computed_parameters(&mut fields, "spec.runSpec")?;
    let names = template.parameters.iter().map(|it| &it.name).chain(computed.iter().map(|it| &it.name));
    let names: BTreeMap<String, String> = names.map(|name| (name.clone(), String::new())).collect();
    replace_constants(&mut fields, "spec.runSpec", |type_, text, path| {
        // The values are only known for a run.
        parse_template(text, &names, path)?;
        Ok(type_.example().unwrap_or_else(|| text.into()))
    })?;
    fields.insert("serviceAccountName".into(), "".into());
    let spec = parse_spec(fields, "spec.runSpec")?;
    check_template(&spec, &names)
        .map_err(|error| PlanError { path: error.path.replacen("spec.", "spec.runSpec.", 1), ..error })
}

/// Returns the status of a template, with the condition `Ready`.
pub fn status(template: &SoakTemplate, now: DateTime<Utc>) -> SoakTemplateStatus {
    let generation = template.metadata.generation.unwrap_or(0);
    let mut status = template.status.clone().unwrap_or_default();
    status.observed_generation = generation;
    let (holds, reason, message) = match run_blocking(|| validate(&template.spec)) {
        Ok(()) => (ConditionStatus::True, Reason::Valid, "runs can use the template".to_owned()),
        Err(error) => (ConditionStatus::False, Reason::InvalidSpec, error.to_string()),
    };
    let ready = soak_api::Condition {
        type_: condition_type::READY.into(),
        status: holds,
        observed_generation: generation,
        last_transition_time: now,
        reason: reason.into(),
        message: text::cut(&message, MAX_MESSAGE_BYTES),
    };
    condition::set(&mut status.conditions, ready);
    status
}

/// Returns the fields that a template gives to its runs.
fn template_fields(template: &SoakTemplateSpec, path: &str) -> Result<Map<String, Value>, PlanError> {
    let Value::Object(run) = &template.run_spec else {
        return Err(PlanError::new(path, "must be an object with fields of a SoakRun's spec"));
    };
    if let Some(field) = RUN_ONLY_FIELDS.iter().find(|field| **field != "parameters" && run.contains_key(**field)) {
        return Err(PlanError::new(format!("{path}.{field}"), "only runs can set this field"));
    }
    check_run(&template.run_spec, path).map_err(PlanError::unknown_field)?;
    Ok(run.clone())
}

/// Removes the parameters that the template computes from its fields, and returns them.
fn computed_parameters(fields: &mut Map<String, Value>, path: &str) -> Result<Vec<Parameter>, PlanError> {
    let computed = fields.remove("parameters").unwrap_or_default();
    serde_json::from_value::<Option<Vec<Parameter>>>(computed)
        .map(Option::unwrap_or_default)
        .map_err(|error| PlanError::new(format!("{path}.parameters"), error.to_string()))
}

/// Evaluates the expressions in fields that must be constants in a run, such as numbers, durations and names. Other fields can read the
/// parameters while the run is active.
fn insert_parameters(
    mut fields: Map<String, Value>,
    values: &BTreeMap<String, String>,
    path: &str,
) -> Result<Map<String, Value>, PlanError> {
    let scope = Scope::new().with("params", json!(values));
    replace_constants(&mut fields, path, |type_, text, path| {
        let template = parse_template(text, values, path)?;
        let value = template.render(&scope).map_err(|error| PlanError::expression(path, &error))?;
        type_.parse(&value).map_err(|expected| {
            let shown: String = value.chars().take(40).collect();
            PlanError::new(path, format!("`{text}` {expected}, but is `{shown}`"))
        })
    })?;
    Ok(fields)
}

fn replace_constants(
    fields: &mut Map<String, Value>,
    path: &str,
    mut replace: impl FnMut(&ConstantType, &str, &str) -> Result<Value, PlanError>,
) -> Result<(), PlanError> {
    let mut spec = Value::Object(std::mem::take(fields));
    let mut bytes = 0;
    replace_run_constants(&mut spec, path, |type_, text, path| {
        let value = replace(type_, text, path)?;
        bytes += text.len() + value.as_str().map_or(0, str::len);
        if bytes > enforced(MAX_EXPRESSION_BYTES) {
            let problem = format!(
                "the expressions in numbers, durations and names must have at most {MAX_EXPRESSION_BYTES} bytes, including their results"
            );
            return Err(PlanError::new(path, problem));
        }
        Ok(value)
    })?;
    if let Value::Object(replaced) = spec {
        *fields = replaced;
    }
    Ok(())
}

/// Parses a string that can only refer to parameters.
pub(crate) fn parse_template(
    text: &str,
    parameters: &BTreeMap<String, String>,
    path: &str,
) -> Result<Template, PlanError> {
    let template =
        Template::parse(text, &VariableNames::new(["params"])).map_err(|error| PlanError::expression(path, &error))?;
    let unknown = template.references().filter_map(|it| it.field).find(|name| !parameters.contains_key(*name));
    if let Some(name) = unknown {
        let known = if parameters.is_empty() { "none".to_owned() } else { join_keys(parameters) };
        return Err(PlanError::new(path, format!("params.{name}: no such parameter (available: {known})")));
    }
    Ok(template)
}

fn join_keys(parameters: &BTreeMap<String, String>) -> String {
    parameters.keys().map(String::as_str).collect::<Vec<_>>().join(", ")
}

fn parse_spec(fields: Map<String, Value>, path: &str) -> Result<SoakRunSpec, PlanError> {
    soak_api::stored::parse(Value::Object(fields))
        .map_err(|error| PlanError::new(format!("{path}.{}", error.path()), error.inner().to_string()))
}

fn spec_fields(spec: &SoakRunSpec) -> Map<String, Value> {
    match serde_json::to_value(spec) {
        Ok(Value::Object(fields)) => fields,
        _ => Map::new(),
    }
}

fn merge_parameters(declared: &[TemplateParameter], run: &SoakRunSpec) -> Result<Vec<Parameter>, PlanError> {
    let known: BTreeSet<&str> = declared.iter().map(|it| it.name.as_str()).collect();
    if let Some(unknown) = run.parameters.iter().find(|it| !known.contains(it.name.as_str())) {
        let known = if known.is_empty() { "none".to_owned() } else { Vec::from_iter(known).join(", ") };
        let problem = format!("the template has no parameter {} (available: {known})", unknown.name);
        return Err(PlanError::new("spec.parameters", problem));
    }
    declared
        .iter()
        .map(|parameter| {
            let given = run.parameters.iter().find(|it| it.name == parameter.name).map(|it| &it.value);
            let Some(value) = given.or(parameter.default.as_ref()) else {
                let problem = format!("parameter {} is required", parameter.name);
                return Err(PlanError::new("spec.parameters", problem));
            };
            Ok(Parameter { name: parameter.name.clone(), value: value.clone() })
        })
        .collect()
}

/// Checks the value of a parameter. If the value is invalid, returns a description with the accepted values.
pub(crate) fn check_value(parameter: &TemplateParameter, value: &str) -> Result<(), String> {
    let TemplateParameter { name: _, description: _, type_, default: _, allowed_values, minimum, maximum, rule } =
        parameter;
    let shown: String = value.chars().take(40).collect();
    if !allowed_values.is_empty() && !allowed_values.iter().any(|it| it == value) {
        return Err(format!("`{shown}` must be one of {}", allowed_values.join(", ")));
    }
    let size = parse_number(*type_, value).map_err(|expected| format!("`{shown}` must be {expected}"))?;
    for (bound, below) in [(minimum, true), (maximum, false)] {
        let (Some(bound), Some(size)) = (bound, size) else { continue };
        let Ok(Some(limit)) = parse_number(*type_, bound) else {
            return Err(format!("the template's limit `{bound}` does not have the type of the parameter"));
        };
        if (below && size < limit) || (!below && size > limit) {
            return Err(format!("`{shown}` must be at {} {bound}", if below { "least" } else { "most" }));
        }
    }
    let Some(rule) = rule else { return Ok(()) };
    let scope = Scope::new().with(
        "value",
        match type_ {
            ParameterType::Integer => value.parse::<i64>().map_or(Value::Null, Value::from),
            ParameterType::Number => size.map_or(Value::Null, Value::from),
            _ => Value::from(value),
        },
    );
    let holds = Condition::parse(rule, &VariableNames::new(["value"])).and_then(|rule| rule.evaluate(&scope));
    match holds {
        Ok(true) => Ok(()),
        Ok(false) => Err(format!("`{shown}` violates the template's rule `{rule}`")),
        Err(error) => Err(format!("the template's rule fails: {error}")),
    }
}

/// Returns the value as a number for comparisons, or `None` if the type has no order. If the value is invalid, returns a description of the
/// expected format.
fn parse_number(type_: ParameterType, value: &str) -> Result<Option<f64>, &'static str> {
    match type_ {
        ParameterType::String => Ok(None),
        ParameterType::Boolean if ["true", "false"].contains(&value) => Ok(None),
        ParameterType::Boolean => Err("true or false"),
        #[expect(clippy::cast_precision_loss, reason = "bounds of parameters are far smaller")]
        ParameterType::Integer => value.parse::<i64>().map(|it| Some(it as f64)).map_err(|_| "a whole number"),
        ParameterType::Number => value.parse::<f64>().ok().filter(|it| it.is_finite()).map(Some).ok_or("a number"),
        ParameterType::Duration => value
            .parse::<Duration>()
            .map(|it| Some(it.as_std().as_secs_f64()))
            .map_err(|_| "a duration such as 1d12h, 1.5h, 90s or 250ms"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use soak_api::spec::soakrun::SuspendedTimePolicy;

    fn valid_template() -> SoakTemplateSpec {
        serde_json::from_value(json!({
            "parameters": [
                {"name": "image"},
                {"name": "size", "type": "Integer", "default": "3", "minimum": "1", "maximum": "9", "rule": "value % 2 == 1"},
                {"name": "pause", "type": "Duration", "default": "1s", "maximum": "1m"},
                {"name": "mode", "default": "fast", "enum": ["fast", "slow"]},
                {"name": "rate", "type": "Number", "default": "0.5", "rule": "value < 1.5"},
                {"name": "loud", "type": "Boolean", "default": "false"},
            ],
            "runSpec": {
                "cycles": 5, "cooldown": "${params.pause}", "parameters": [{"name": "all", "value": "${params.image}-${params.mode}"}],
                "failurePolicy": {"stopOnFailure": true},
                "phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}],
            },
        }))
        .unwrap()
    }

    fn run(spec: &Value) -> SoakRunSpec {
        let mut base = json!({"serviceAccountName": "soak", "templateRef": {"name": "t"}, "parameters": [{"name": "image", "value": "x"}]});
        base.as_object_mut().unwrap().extend(spec.as_object().unwrap().clone());
        serde_json::from_value(base).unwrap()
    }

    fn resolve_run(template: &SoakTemplateSpec, spec: &Value) -> Result<SoakRunSpec, PlanError> {
        resolve(template, &run(spec), &specified_fields(spec))
    }

    #[test]
    fn unset_run_fields_come_from_template() {
        let spec = resolve_run(&valid_template(), &json!({"cycles": 2})).unwrap();
        assert_eq!((spec.cycles, spec.cooldown, spec.phases.len()), (Some(2), Some(Duration::from_secs(1)), 1));
        assert!(spec.failure_policy.stop_on_failure, "the run does not set the field");
        let values: Vec<(&str, &str)> =
            spec.parameters.iter().map(|it| (it.name.as_str(), it.value.as_str())).collect();
        assert_eq!(values[..3], [("image", "x"), ("size", "3"), ("pause", "1s")]);
        let plan = crate::Plan::parse(&spec).unwrap();
        assert_eq!(plan.parameters["all"], "x-fast");
    }

    #[test]
    fn run_can_reset_template_fields_to_their_defaults() {
        let mut template = valid_template();
        template.run_spec["snapshots"] = json!([{"apiVersion": "v1", "kind": "Node"}]);
        template.run_spec["monitors"] = json!([{"name": "pods", "podHealth": {}}]);
        template.run_spec["results"] = json!({"retention": {"failed": 1, "succeeded": 1}});
        template.run_spec["suspendedTimePolicy"] = json!("Exclude");
        let spec = resolve_run(&template, &json!({})).unwrap();
        assert_eq!((spec.snapshots.len(), spec.monitors.len(), spec.results.retention.succeeded), (1, 1, 1));
        let spec = resolve_run(
            &template,
            &json!({
                "monitors": [], "failurePolicy": {"stopOnFailure": false}, "suspendedTimePolicy": "Include",
                "results": {"retention": {"failed": 50, "succeeded": 50}},
            }),
        )
        .unwrap();
        assert_eq!((spec.snapshots.len(), spec.monitors.len(), spec.results.retention.succeeded), (1, 0, 50));
        assert_eq!(
            (spec.failure_policy.stop_on_failure, spec.suspended_time_policy),
            (false, SuspendedTimePolicy::Include)
        );
    }

    #[test]
    fn parameters_work_in_fields_of_all_types() {
        let mut template = valid_template();
        template.run_spec["cycles"] = json!("${int(params.size) * 10}");
        template.run_spec["activeDeadline"] = json!("${params.size}h");
        template.run_spec["failurePolicy"] =
            json!({"maxFailures": "${params.size}", "stopOnFailure": "${params.loud}"});
        template.run_spec["mutex"] = json!({"name": "hub-${params.mode}"});
        template.run_spec["criteria"] =
            json!({"checks": [{"name": "c", "metric": "cycle", "statistic": "Max", "max": "${params.pause}"}]});
        template.run_spec["phases"][0]["steps"] = json!([
            {"name": "${params.mode}", "background": "${params.loud}", "timeout": "${params.pause}", "sleep": {"duration": "${params.pause}"}},
            {"name": "load", "retry": {"limit": "${params.size}"}, "pod": {"image": "${params.image}", "args": ["${params.size}"]}},
        ]);
        validate(&template).unwrap();
        let parameters = json!([
            {"name": "image", "value": "x"}, {"name": "size", "value": "5"}, {"name": "loud", "value": "true"},
            {"name": "pause", "value": "30s"},
        ]);
        let spec = resolve_run(&template, &json!({"parameters": parameters})).unwrap();
        assert_eq!((spec.cycles, spec.active_deadline), (Some(50), Some(Duration::from_secs(5 * 3_600))));
        assert_eq!((spec.failure_policy.max_failures, spec.failure_policy.stop_on_failure), (Some(5), true));
        assert_eq!(spec.mutex.unwrap().name, "hub-fast");
        assert_eq!(spec.criteria.checks[0].max, Some(json!("30s")));
        let [sleep, load] = &spec.phases[0].steps[..] else { panic!("{:#?}", spec.phases) };
        assert_eq!(
            (sleep.name.as_str(), sleep.background, sleep.body.timeout),
            ("fast", true, Some(Duration::from_secs(30)))
        );
        assert_eq!(sleep.body.sleep.as_ref().unwrap().duration, Duration::from_secs(30));
        assert_eq!(load.body.retry.as_ref().unwrap().limit, 5);
        assert_eq!(load.body.pod.as_ref().unwrap().args, ["${params.size}"], "the step evaluates it");
    }

    #[test]
    fn step_can_run_for_each_item_of_parameter() {
        let mut template = valid_template();
        template.run_spec["phases"][0]["steps"] = json!([
            {"name": "restart", "forEach": {"parameter": "image"}, "pod": {"image": "${item}"}},
            {"name": "last", "pod": {"image": "${steps['restart/a'].outputs.image}"}},
        ]);
        validate(&template).unwrap();
        let spec = resolve_run(&template, &json!({"parameters": [{"name": "image", "value": "a,b"}]})).unwrap();
        let plan = crate::Plan::parse(&spec).unwrap();
        assert!(plan.phases[0].steps.iter().map(|step| step.path.as_str()).eq(["restart/a", "restart/b", "last"]));
    }

    #[test]
    fn parameter_value_is_never_parsed_as_yaml_or_expression() {
        let mut template = valid_template();
        template.run_spec["mutex"] = json!({"name": "${params.image}"});
        template.run_spec["phases"][0]["when"] = json!("params.image == 'a'");
        let resolve = |image: &str| resolve_run(&template, &json!({"parameters": [{"name": "image", "value": image}]}));
        let image = "a', cycles: 9}\ncycles: 9";
        let spec = resolve(image).unwrap();
        assert_eq!((spec.cycles, spec.mutex.unwrap().name.as_str()), (Some(5), image));
        assert_eq!(spec.phases[0].when.as_deref(), Some("params.image == 'a'"));
        let error = resolve("$${run.uid}").unwrap_err().to_string();
        assert!(
            error.ends_with("spec.runSpec.mutex.name: `${params.image}` must not contain ${, but is `${run.uid}`"),
            "{error}"
        );
    }

    #[test]
    fn error_for_constant_field_names_parameter() {
        for (field, problem) in [
            ("cycles", "must be a whole number, but is `x`"),
            (
                "cooldown",
                "must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms, but is `x`",
            ),
            ("roleSwapPolicy", "must be one of Never, AfterSuccess, AfterEveryCycle, but is `x`"),
        ] {
            let mut template = valid_template();
            template.run_spec[field] = json!("${params.image}");
            let error = resolve_run(&template, &json!({})).unwrap_err().to_string();
            assert_eq!(error, format!("the template's spec.runSpec.{field}: `${{params.image}}` {problem}"));
        }
    }

    #[test]
    fn parameter_rule_applies_to_evaluated_value() {
        let mut template = valid_template();
        template.parameters[0].rule = Some("value.startsWith('registry.example/') && !value.contains('evil')".into());
        let with = |image: &str| resolve_run(&template, &json!({"parameters": [{"name": "image", "value": image}]}));
        let error = with("registry.example/../${'ev' + 'il'}.example/x").unwrap_err().to_string();
        assert!(error.contains("image: `registry.example/../evil.example/x` violates the template's rule"), "{error}");
        with("${'registry' + '.example/x'}").unwrap();
    }

    #[test]
    fn template_status_names_its_problem() {
        let ready = |spec: SoakTemplateSpec| {
            let status = status(&SoakTemplate::new("t", spec), DateTime::UNIX_EPOCH);
            let ready = condition::find(&status.conditions, "Ready").unwrap().clone();
            (ready.status == ConditionStatus::True, ready.message)
        };
        assert!(ready(valid_template()).0);
        let mut template = valid_template();
        template.run_spec["cycels"] = json!(3);
        let (holds, message) = ready(template);
        assert!(
            !holds && message.starts_with("spec.runSpec.cycels: unknown field; must be one of abort, "),
            "{message}"
        );
        let mut template = valid_template();
        template.run_spec["cycles"] = json!("many");
        assert!(ready(template).1.starts_with("spec.runSpec.cycles: invalid type: "));
        let mut template = valid_template();
        template.parameters[1].default = Some("4".into());
        assert!(ready(template).1.starts_with("spec.parameters[1].default: `4` violates the template's rule"));
        let mut template = valid_template();
        template.parameters[2].maximum = Some("10".into());
        assert!(ready(template).1.starts_with("spec.parameters[2].maximum: `10` must be a duration"));
        let mut template = valid_template();
        template.parameters[1].minimum = Some("10".into());
        assert!(ready(template.clone()).1.starts_with("spec.parameters[1].minimum: must not be greater than maximum"));
        template.parameters[0].minimum = Some("1".into());
        assert!(ready(template).1.starts_with("spec.parameters[0].minimum: only the types Integer, "));
        let mut template = valid_template();
        template.parameters[1].rule = Some("valeu > 1".into());
        assert!(ready(template).1.starts_with("spec.parameters[1].rule: "));
        for (image, problem) in [
            ("${params.imgae}", "params.imgae: no such parameter in spec.parameters (available: all, image, "),
            ("${parms.image}", "unknown variable `parms`"),
            ("${params.all}${clusters.hub.version}", ""),
        ] {
            let mut template = valid_template();
            template.run_spec["phases"][0]["steps"][0] = json!({"name": "s", "pod": {"image": image}});
            let (holds, message) = ready(template);
            assert_eq!(holds, problem.is_empty(), "{message}");
            let expected = format!("spec.runSpec.phases[0].steps[0].pod.image: {problem}");
            assert!(holds || message.starts_with(&expected), "{message}");
        }
    }

    #[test]
    fn parameter_bounds_are_inclusive_and_default_values_are_accepted() {
        let mut template = valid_template();
        template.run_spec["cleanup"] = json!([]);
        template.run_spec["mutex"] = Value::Null;
        template.run_spec["failurePolicy"] = json!({"stopOnFailure": false});
        template.run_spec["phases"][0]["steps"][0]["background"] = json!(false);
        for size in ["1", "9"] {
            let written = json!({"parameters": [{"name": "image", "value": "x"}, {"name": "size", "value": size}]});
            resolve_run(&template, &written).unwrap();
        }
    }

    #[test]
    fn invalid_template_or_run_error_names_problem() {
        let assert_error = |template: &SoakTemplateSpec, spec: Value, expected: &str| {
            let error = resolve_run(template, &spec).unwrap_err().to_string();
            assert!(error.contains(expected), "{expected}: {error}");
        };
        let with = |name: &str, value: &str| json!({"parameters": [{"name": "image", "value": "x"}, {"name": name, "value": value}]});
        assert_error(&valid_template(), json!({"parameters": []}), "parameter image is required");
        assert_error(
            &valid_template(),
            with("sise", "3"),
            "no parameter sise (available: image, loud, mode, pause, rate, size)",
        );
        assert_error(&valid_template(), with("size", "three"), "size: `three` must be a whole number");
        assert_error(&valid_template(), with("size", "11"), "size: `11` must be at most 9");
        assert_error(&valid_template(), with("size", "0"), "size: `0` must be at least 1");
        assert_error(&valid_template(), with("size", "4"), "`4` violates the template's rule");
        assert_error(&valid_template(), with("pause", "2m"), "pause: `2m` must be at most 1m");
        assert_error(&valid_template(), with("rate", "2"), "rate: `2` violates the template's rule");
        assert_error(&valid_template(), with("rate", "fast"), "rate: `fast` must be a number");
        assert_error(&valid_template(), with("loud", "yes"), "loud: `yes` must be true or false");
        assert_error(&valid_template(), with("mode", "odd"), "`odd` must be one of fast, slow");
        let mut misspelled = valid_template();
        misspelled.run_spec["cycles"] = json!("${params.sise}");
        let known = "(available: all, image, loud, mode, pause, rate, size)";
        assert_error(
            &misspelled,
            json!({}),
            &format!("the template's spec.runSpec.cycles: params.sise: no such parameter {known}"),
        );
        let mut misspelled = valid_template();
        misspelled.run_spec["phases"][0]["steps"][0]["slep"] = json!({"duration": "1s"});
        assert_error(&misspelled, json!({}), "spec.runSpec.phases[0].steps[0].slep: unknown field");
        let mut with_account = valid_template();
        with_account.run_spec["serviceAccountName"] = json!("admin");
        assert_error(&with_account, json!({}), "only runs can set this field");
    }
}
