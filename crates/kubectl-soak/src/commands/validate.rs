//! Validation of manifests without a cluster.

use serde::Serialize;
use serde_json::{Value, json};

use crate::{
    access::{self, Target},
    input::{
        loads,
        manifest::Manifest,
        runs::{self, Templates, parse, plan_run},
        schema,
    },
};
use soak_api::{
    FailureInjectionSpec, SoakSchedule, SoakSearch,
    spec::fault::{FaultBody, FaultLifetime},
};
use soak_limits::clock;
use soak_plan::{
    PlanError, injection::InjectionPlan, permissions::Requirement, run::template, schedule::CronSchedule, search,
};

/// Result for one object.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Checked {
    pub file: String,
    /// Number of the YAML document that contains the object, starting at 1.
    pub document: usize,
    pub line: u64,
    /// Kind and name, such as `SoakRun nightly`.
    pub object: String,
    /// Problems of the object. Empty if it is valid.
    pub problems: Vec<FieldMessage>,
    /// Fields that are valid, but can mean something else than intended.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<FieldMessage>,
    /// Permissions that each field needs, if the user has asked for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub permissions: Vec<FieldMessage>,
}

/// Message about a field of an object.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct FieldMessage {
    pub line: u64,
    /// Path of the field. Empty for the whole object.
    pub field: String,
    pub message: String,
}

impl Checked {
    /// Returns a line for each problem, in the format of compilers, which editors and CI systems recognize.
    pub fn lines(&self) -> String {
        let Self { file, document, line, object, problems, warnings, permissions: _ } = self;
        let object = if *document > 1 { format!("{object} (document {document})") } else { object.clone() };
        let valid = problems.is_empty().then(|| format!("{file}:{line}: {object}: valid\n"));
        let format = |FieldMessage { line, field, message }: &FieldMessage| {
            let field = if field.is_empty() { String::new() } else { format!("{field}: ") };
            format!("{file}:{line}: {object}: {field}{message}\n")
        };
        valid.into_iter().chain(problems.iter().chain(warnings).map(format)).collect()
    }
}

/// Validates all objects of `soak.dev`. Other objects are ignored.
pub fn validate(manifests: &[Manifest], with_permissions: bool) -> Vec<Checked> {
    let templates = runs::templates(manifests);
    let known = manifests.iter().filter(|it| {
        let has_kind = || schema::kinds().any(|kind| it.value["kind"] == kind);
        // Other projects can have a kind of the same name, so only a similar group counts as a typing error.
        let is_ours =
            |group: &str| group == "soak.dev" || has_kind() && (group.starts_with("soak") || !group.contains('.'));
        it.value["apiVersion"].as_str().and_then(|version| version.split('/').next()).map_or_else(has_kind, is_ours)
    });
    known
        .map(|manifest| {
            let problems: Vec<PlanError> = manifest.old_names().chain(check(&manifest.value, &templates)).collect();
            let warnings = if problems.is_empty() { warnings(&manifest.value, &templates) } else { Vec::new() };
            let has_permissions = with_permissions && problems.is_empty();
            let permissions = if has_permissions { permissions(&manifest.value, &templates) } else { Vec::new() };
            let locate = |field: String, message| FieldMessage { line: manifest.line(&field), field, message };
            Checked {
                file: manifest.path.clone(),
                document: manifest.document,
                line: manifest.line(""),
                object: manifest.title(),
                problems: problems.into_iter().map(|it| locate(it.path, it.problem)).collect(),
                warnings: warnings.into_iter().map(|it| locate(it.path, format!("warning: {}", it.problem))).collect(),
                permissions: permissions.into_iter().map(|(field, message)| locate(field, message)).collect(),
            }
        })
        .collect()
}

/// Returns the problems for which the API server would reject an object. Otherwise, returns those that the operator would find.
fn check(object: &Value, templates: &Templates) -> Vec<PlanError> {
    let problems = schema::check(object);
    if !problems.is_empty() {
        return problems;
    }
    let object = &schema::with_defaults(object);
    let spec = &object["spec"];
    let result = match object["kind"].as_str().unwrap_or_default() {
        "SoakRun" => plan_run(spec, templates).and_then(|run| run.map_or(Ok(()), |(_, plan)| loads::check(&plan))),
        "FailureInjection" => {
            parse::<FailureInjectionSpec>(spec).and_then(|it| InjectionPlan::parse(&it, "").map(drop))
        }
        "SoakTemplate" => parse(spec).and_then(|it| template::validate(&it)),
        "SoakSchedule" => return check_schedule(object, templates),
        "SoakSearch" => return check_search(object, templates),
        _ => Err(PlanError::new("kind", format!("must be one of {}", schema::kinds().collect::<Vec<_>>().join(", ")))),
    };
    let run = if object["kind"] == "SoakTemplate" { ("spec.runSpec", &spec["runSpec"]) } else { ("spec", spec) };
    result.err().into_iter().chain(check_injections(run.0, run.1)).collect()
}

/// Returns the warnings about a run, or about the run that a schedule or a template with its defaults creates.
fn warnings(object: &Value, templates: &Templates) -> Vec<PlanError> {
    let (path, mut spec) = match object["kind"].as_str() {
        Some("SoakSchedule" | "SoakSearch") => {
            ("spec.runTemplate.spec.", object["spec"]["runTemplate"]["spec"].clone())
        }
        Some("SoakTemplate") => ("spec.runSpec.", json!({"templateRef": {"name": object["metadata"]["name"]}})),
        _ => ("spec.", object["spec"].clone()),
    };
    if let Some(fields) = spec.as_object_mut() {
        fields.entry("serviceAccountName").or_insert_with(|| "default".into());
    }
    let plan = plan_run(&spec, templates).ok().flatten();
    let all =
        plan.iter().flat_map(|(_, plan)| plan.criteria.warnings().into_iter().cloned().chain(plan.load_warnings()));
    let thresholds = all.map(|it| PlanError::new(it.path.replacen("spec.", path, 1), &it.problem));
    let run = object.pointer(&format!("/{}", path.trim_end_matches('.').replace('.', "/"))).unwrap_or(&Value::Null);
    let faults = match object["kind"].as_str() {
        Some("FailureInjection") => vec![("spec".to_owned(), run)],
        _ => injections(path.trim_end_matches('.'), run),
    };
    thresholds.chain(faults.iter().filter_map(|(path, spec)| ignored_duration(path, spec))).collect()
}

/// Returns a warning if an injection has a `duration` that its fault ignores.
fn ignored_duration(path: &str, spec: &Value) -> Option<PlanError> {
    spec.get("duration")?;
    let fault = serde_json::from_value::<FaultBody>(spec.clone()).ok()?.fault()?;
    let problem = format!(
        "this {} fault happens once and ignores the duration; remove it, and to repeat the fault, set `interval` in an entry of `injections`",
        fault.kind()
    );
    (fault.lifetime() != FaultLifetime::UntilReverted).then(|| PlanError::new(format!("{path}.duration"), problem))
}

/// Prints the warnings about a run to stderr.
pub fn print_warnings(run: &Value) {
    for warning in warnings(run, &Templates::new()) {
        super::warn(format_args!("warning: {warning}"));
    }
}

/// Checks a schedule and the run that it creates.
fn check_schedule(object: &Value, templates: &Templates) -> Vec<PlanError> {
    let mut schedule: SoakSchedule = match serde_json::from_value(object.clone()) {
        Ok(schedule) => schedule,
        Err(error) => return vec![PlanError::new("spec", error.to_string())],
    };
    let mut problems = Vec::new();
    match CronSchedule::parse(&schedule.spec.schedule, schedule.spec.time_zone.as_deref()) {
        Ok(parsed) if parsed.next(clock::now()).is_some() => {}
        Ok(_) => problems
            .push(PlanError::new("spec.schedule", "the schedule never matches a date; check the day of the month")),
        Err(error) => problems.push(error),
    }
    match soak_generator::fleet::with_any_workload(schedule.spec) {
        Ok(spec) => schedule.spec = spec,
        Err(error) => return [problems, vec![error]].concat(),
    }
    let run = schedule.run(&schedule.run_name(clock::now()), None);
    problems.extend(
        check(&run, templates)
            .into_iter()
            .map(|it| PlanError::new(format!("spec.runTemplate.{}", it.path), it.problem)),
    );
    problems
}

/// Checks a search and the runs at its ends. Without its template, only the search itself can be checked.
fn check_search(object: &Value, templates: &Templates) -> Vec<PlanError> {
    let parsed: SoakSearch = match serde_json::from_value(object.clone()) {
        Ok(parsed) => parsed,
        Err(error) => return vec![PlanError::new("spec", error.to_string())],
    };
    let template = search::template_name(&parsed).map(|name| templates.get(name));
    let is_complete = !matches!(template, Some(None));
    let question = search::check(&parsed)
        .and_then(|()| if is_complete { search::check_parameters(&parsed, template.flatten()) } else { Ok(()) });
    if let Err(error) = question {
        return vec![error];
    }
    let problems = search::outer_runs(&parsed).iter().map(|run| check(run, templates)).find(|it| !it.is_empty());
    match problems {
        Some(problems) => {
            problems.into_iter().map(|it| PlanError::new(format!("spec.runTemplate.{}", it.path), it.problem)).collect()
        }
        None if is_complete => search::validate(&parsed, template.flatten()).err().into_iter().collect(),
        None => Vec::new(),
    }
}

/// Values of a manifest with their paths.
type Fields<'a> = Vec<(String, &'a Value)>;

fn items<'a>(parent: &'a Value, path: &str, field: &str) -> Fields<'a> {
    let items = parent[field].as_array().into_iter().flatten().enumerate();
    items.map(|(index, item)| (format!("{path}.{field}[{index}]"), item)).collect()
}

/// Returns all steps of a run, including the members of parallel groups.
fn steps<'a>(path: &str, run: &'a Value) -> Fields<'a> {
    let mut steps = items(run, path, "setup");
    steps.extend(items(run, path, "phases").iter().flat_map(|(path, phase)| items(phase, path, "steps")));
    steps.extend(items(run, path, "cleanup"));
    let members = steps.iter().flat_map(|(path, step)| items(step, path, "parallel")).collect();
    [steps, members].concat()
}

/// Returns the templates of the injections that a run creates.
fn injections<'a>(path: &str, run: &'a Value) -> Fields<'a> {
    let steps = steps(path, run).into_iter().map(|(path, step)| (format!("{path}.inject"), &step["inject"]));
    steps
        .chain(items(run, path, "injections"))
        .map(|(path, it)| (format!("{path}.template"), &it["template"]))
        .collect()
}

/// Returns the path of each field that needs permissions, and a description of them.
fn permissions(object: &Value, templates: &Templates) -> Vec<(String, String)> {
    let accounts = access::accounts(object, templates, &Target::default()).unwrap_or_default();
    let describe = |Requirement { field, verbs, kind, subresource, name, .. }: Requirement| {
        let subresource =
            if subresource.is_empty() { subresource } else { format!(" on the subresource `{subresource}`") };
        (
            field,
            format!("permissions for {}: `{}`{subresource}", format!("{kind} {name}").trim_end(), verbs.join("`, `")),
        )
    };
    accounts.into_iter().flat_map(|account| account.requirements.known).map(describe).collect()
}

/// Checks the injections that a run creates. The operator creates them with a server-side dry run before the run starts.
fn check_injections(path: &str, run: &Value) -> Vec<PlanError> {
    injections(path, run).into_iter().flat_map(|(path, template)| check_injection(&path, template)).collect()
}

/// Checks the template of an injection. Expressions have no value yet, so a template with expressions can't be checked.
fn check_injection(path: &str, template: &Value) -> Vec<PlanError> {
    let mut spec = template.clone();
    soak_plan::run::LoadRecovery::remove_from(&mut spec);
    // The run gives such a fault its requests when it starts.
    if soak_plan::run::clients_faults(&mut spec).iter().any(|fault| fault.get("load").is_some()) {
        return Vec::new();
    }
    let Some(fields) = spec.as_object_mut().filter(|_| !template.to_string().contains("${")) else { return Vec::new() };
    fields.entry("serviceAccountName").or_insert_with(|| "default".into());
    let object =
        json!({"apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "metadata": {"name": "a"}, "spec": spec});
    let problems = check(&object, &Templates::new()).into_iter();
    problems.map(|it| PlanError::new(it.path.replacen("spec", path, 1), it.problem)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::manifest;

    fn lines(text: &str) -> String {
        validate(&manifest::parse("a.yaml", text).unwrap(), false).iter().map(Checked::lines).collect()
    }

    #[test]
    fn threshold_without_unit_is_valid_with_warning() {
        let run = "{cycles: 1, phases: [{name: p, steps: [{name: s, sleep: {duration: 1s}}]}], \
                   criteria: {checks: [{name: c, metric: phases.p, statistic: Max, max: 200}]}";
        for (kind, spec, path) in [
            ("SoakRun", format!("{run}, serviceAccountName: soak}}"), "spec"),
            ("SoakTemplate", format!("{{runSpec: {run}}}}}"), "spec.runSpec"),
        ] {
            let found =
                lines(&format!("{{apiVersion: soak.dev/v1alpha1, kind: {kind}, metadata: {{name: a}}, spec: {spec}}}"));
            let warning = format!("{path}.criteria.checks[0].max: warning: 200 has no unit, so it means 200 seconds");
            assert!(found.contains(": valid") && found.contains(&warning), "{found}");
        }
    }

    #[test]
    fn ignored_duration_is_valid_with_warning() {
        let run = "serviceAccountName: soak, cycles: 1, phases: [{name: p, steps: [{name: s, sleep: {duration: 1m}}]}]";
        for (fault, has_warning) in [("podKill: {}", true), ("process: {signal: SIGSTOP}", false)] {
            let fault = format!("target: {{name: a}}, {fault}, duration: 50s");
            for (kind, spec, path) in [
                ("FailureInjection", format!("serviceAccountName: soak, {fault}"), "spec"),
                (
                    "SoakRun",
                    format!("{run}, injections: [{{name: k, phase: p, template: {{{fault}}}}}]"),
                    "spec.injections[0].template",
                ),
            ] {
                let found = lines(&format!(
                    "{{apiVersion: soak.dev/v1alpha1, kind: {kind}, metadata: {{name: a}}, spec: {{{spec}}}}}"
                ));
                assert!(found.contains(": valid"), "{found}");
                assert_eq!(
                    found.contains(&format!("{path}.duration: warning: this podKill fault")),
                    has_warning,
                    "{found}"
                );
            }
        }
    }

    fn run(fields: &str) -> String {
        format!(
            "apiVersion: soak.dev/v1alpha1\nkind: SoakRun\nmetadata: {{name: a}}\nspec:\n  serviceAccountName: soak\n{fields}"
        )
    }

    const STEPS: &str = "  cycles: 1\n  phases:\n  - name: p\n    steps:\n    - name: s\n      sleep: {duration: 1s}\n";

    #[test]
    fn examples_of_repository_are_valid() {
        let examples = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples");
        let directories = [
            "ci-soak",
            "ci-soak/scenarios",
            "etcd-rolling-restart",
            "hub-switchover",
            "raft-resilience",
            "raft-resilience/scenarios",
            "search",
            "shop",
        ];
        let checked = validate(&manifest::read(&directories.map(|directory| examples.join(directory))).unwrap(), false);
        let problems: String = checked.iter().filter(|it| !it.problems.is_empty()).map(Checked::lines).collect();
        assert!(checked.len() > 5 && problems.is_empty(), "{problems}");
    }

    #[test]
    fn all_problems_have_file_line_and_document() {
        let invalid =
            run("  cycles: 0\n  phases:\n  - name: p\n    steps:\n    - name: s\n      slep: {duration: 1s}\n");
        let found = lines(&format!("{}---\n{invalid}---\napiVersion: v1\nkind: ConfigMap\n", run(STEPS)));
        let found: Vec<&str> = found.lines().collect();
        assert_eq!(found.len(), 3, "{found:#?}");
        assert_eq!(found[0], "a.yaml:1: SoakRun a: valid");
        assert!(found.contains(&"a.yaml:18: SoakRun a (document 2): spec.cycles: must be at least 1"), "{found:#?}");
        let unknown =
            "a.yaml:23: SoakRun a (document 2): spec.phases[0].steps[0].slep: unknown field; must be one of apply, ";
        assert!(found.iter().any(|line| line.starts_with(unknown)), "{found:#?}");
    }

    #[test]
    fn problems_that_only_operator_detects_are_found() {
        let found = lines(&run(
            "  cycles: 1\n  phases:\n  - name: p\n    steps:\n    - name: s\n      pod: {image: '${params.image}'}\n",
        ));
        assert!(
            found.starts_with("a.yaml:11: SoakRun a: spec.phases[0].steps[0].pod.image: ")
                && found.contains("params.image"),
            "{found}"
        );
    }

    #[test]
    fn run_is_checked_with_template_of_same_files() {
        let template = "apiVersion: soak.dev/v1alpha1\nkind: SoakTemplate\nmetadata: {name: t}\nspec:\n  parameters: [{name: image}]\n  runSpec:\n    cycles: 1\n    \
                        phases: [{name: p, steps: [{name: s, pod: {image: '${params.image}'}}]}]\n---\n";
        let run = run("  templateRef: {name: t}\n");
        assert_eq!(lines(&run), "a.yaml:1: SoakRun a: valid\n", "the template can exist in the cluster");
        let found = lines(&format!("{template}{run}"));
        assert!(found.ends_with("SoakRun a (document 2): spec.parameters: parameter image is required\n"), "{found}");
    }

    #[test]
    fn schedule_and_its_run_are_checked() {
        let schedule = |fields: &str| {
            lines(&format!(
                "apiVersion: soak.dev/v1alpha1\nkind: SoakSchedule\nmetadata: {{name: a}}\nspec:\n  serviceAccountName: soak\n{fields}"
            ))
        };
        let template = "  runTemplate:\n    spec:\n      cycles: 1\n      phases: [{name: p, steps: [{name: s, sleep: {duration: 1s}}]}]\n";
        assert_eq!(schedule(&format!("  schedule: '@daily'\n{template}")), "a.yaml:1: SoakSchedule a: valid\n");
        let found = schedule(&format!("  schedule: 0 25 * * *\n{template}"));
        assert!(found.starts_with("a.yaml:6: SoakSchedule a: spec.schedule: `0 25 * * *` is invalid"), "{found}");
        let found = schedule(&format!("  schedule: '@daily'\n{}", template.replace("cycles: 1", "cycles: 0")));
        assert_eq!(found, "a.yaml:9: SoakSchedule a: spec.runTemplate.spec.cycles: must be at least 1\n");
    }

    #[test]
    fn search_and_its_runs_are_checked() {
        let search = |question: &str, cycles: u32| {
            lines(&format!(
                "{{apiVersion: soak.dev/v1alpha1, kind: SoakSearch, metadata: {{name: a}}, spec: {{serviceAccountName: soak, {question} \
                 runTemplate: {{spec: {{cycles: {cycles}, parameters: [{{name: tag, value: a}}], \
                 phases: [{{name: p, steps: [{{name: s, sleep: {{duration: 1s}}}}]}}]}}}}}}}}"
            ))
        };
        let valid = "firstBad: {parameter: tag, values: [a, b]},";
        for (found, expected) in [
            (search(valid, 1), "SoakSearch a: valid"),
            (search(valid, 0), "spec.runTemplate.spec.cycles: must be at least 1"),
            (search("", 1), "exactly one of firstBad"),
            (search(&valid.replace("tag", "image"), 1), "spec.firstBad.parameter: must be a parameter"),
            (search("minimalFaults: {},", 1), "spec.minimalFaults: the run must have its faults in injections"),
        ] {
            assert!(found.contains(expected), "{found}");
        }
    }

    #[test]
    fn permissions_name_step_kind_and_verbs() {
        let wait = "{objectRef: {apiVersion: apps/v1, kind: Deployment, name: a}, successCondition: 'true'}";
        let manifests = manifest::parse("a.yaml", &run(&format!("{STEPS}    - {{name: w, wait: {wait}}}\n"))).unwrap();
        let (field, message) = ("spec.phases[0].steps[1]".into(), "permissions for Deployment: `list`, `watch`".into());
        assert_eq!(validate(&manifests, true)[0].permissions, [FieldMessage { line: 12, field, message }]);
    }

    #[test]
    fn injection_in_step_is_checked() {
        let inject = |template: &str| {
            lines(&run(&format!("{STEPS}    - name: kill\n      inject:\n        template:\n          {template}\n")))
        };
        let target = "target: {apiVersion: v1, kind: Pod, name: x";
        assert_eq!(inject(&format!("{{podKill: {{}}, {target}}}}}")), "a.yaml:1: SoakRun a: valid\n");
        let found = inject(&format!("{{podKill: {{}}, {target}, count: 65}}}}"));
        assert_eq!(
            found,
            "a.yaml:15: SoakRun a: spec.phases[0].steps[1].inject.template.target.count: must be at most 64\n"
        );
        assert!(inject(&format!("{{podKill: {{}}, {target}, namespace: '${{params.x}}'}}}}")).contains("params.x"));
    }
}
