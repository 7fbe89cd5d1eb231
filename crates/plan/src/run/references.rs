//! Names to which expressions can refer.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
};

use serde_json::Value;

use super::{
    super::FailureRules,
    ClusterPlans, base_variables,
    notifications::NOTIFICATION_FIELDS,
    step::AssertionPlan,
    steps::for_each::{self, Item},
};
use crate::{
    PlanError,
    error::{RESPONSE_FIELDS, check_field},
};
use soak_api::{
    SoakRunSpec,
    limits::enforced,
    spec::{monitor::Monitor, phase::ForEach, soakrun::Parameter, step::Assertion},
};
use soak_expr::{Condition, Expression, MAX_TOTAL_SOURCE_BYTES, Quoted, Reference, Scope, Template, VariableNames};

/// Maximum length of a name in bytes. The schema of runs allows less, but it doesn't apply to templates.
const MAX_NAME_BYTES: usize = 253;

/// Maximum number of parameters. Resolving one can take a nested call for each of them.
const MAX_PARAMETERS: usize = 64;
/// Maximum total length of the values of all parameters in bytes. A short parameter can repeat another one many times, and each running step
/// has a copy of all values.
const MAX_PARAMETER_BYTES: usize = 256 << 10;

/// Variables with measurements. Only the conditions that the engine evaluates can read them.
pub(super) const RESULTS: [&str; 2] = ["monitors", "loads"];
/// Variables that the condition at the end of a `sleep` step has in addition to those of all expressions.
const UNTIL: [&str; 3] = ["monitors", "loads", "elapsedSeconds"];

/// Fields of the variables that are the same in all runs.
const FIXED_FIELDS: [(&str, &[&str]); 5] = [
    ("run", &["name", "namespace", "uid", "attempt", "serviceAccountName", "succeeded", "failed", "seed"]),
    ("cycle", &["number"]),
    ("failure", &["reason", "message", "transient", "exitCode", "class"]),
    NOTIFICATION_FIELDS,
    RESPONSE_FIELDS,
];

/// Parameters, clusters and roles, and the steps and phases that were parsed so far.
pub(super) struct KnownNames<'a> {
    pub(super) parameters: &'a BTreeMap<String, String>,
    /// Unset for templates, because their runs can define clusters and monitors.
    clusters: Option<&'a ClusterPlans>,
    monitors: Option<&'a [Monitor]>,
    /// Names of all loads and `load` steps.
    loads: BTreeSet<String>,
    /// Those of them that the expressions so far read.
    pub(super) read_loads: RefCell<BTreeSet<String>>,
    pub(super) rules: FailureRules,
    steps: BTreeSet<String>,
    /// Steps of the setup, once it is parsed.
    setup_steps: BTreeSet<String>,
    phases: BTreeSet<String>,
    /// Limits of the `list` steps that were parsed so far, by their names.
    lists: BTreeMap<String, u32>,
    /// Names that several earlier steps have.
    repeated_steps: BTreeSet<String>,
    /// Whether the current step runs for each item of a list, so that its expressions can read `item`.
    pub(super) has_item: bool,
    /// Total length of the expressions that were parsed so far, in bytes.
    expression_bytes: Cell<usize>,
}

impl<'a> KnownNames<'a> {
    /// Parses the failure rules of a spec, and counts their expressions and those of the monitors.
    pub(super) fn new(
        parameters: &'a BTreeMap<String, String>,
        targets: Option<(&'a ClusterPlans, &'a [Monitor])>,
        spec: &SoakRunSpec,
    ) -> Result<Self, PlanError> {
        let (steps, phases) = (BTreeSet::new(), BTreeSet::new());
        let (clusters, monitors) = targets.unzip();
        let names = Self {
            parameters,
            clusters,
            monitors,
            loads: super::loads::names(spec),
            read_loads: RefCell::default(),
            rules: FailureRules::default(),
            steps,
            setup_steps: BTreeSet::new(),
            phases,
            lists: BTreeMap::new(),
            repeated_steps: BTreeSet::new(),
            has_item: false,
            expression_bytes: Cell::default(),
        };
        for source in spec.failure_rules.iter().map(|rule| &rule.when).chain(monitor_expressions(&spec.monitors)) {
            names.count_expression(source, "spec")?;
        }
        Ok(Self { rules: FailureRules::parse(&spec.failure_rules)?, ..names })
    }

    pub(super) fn expression_bytes(&self) -> usize {
        self.expression_bytes.get()
    }

    /// Adds the length of an expression before it is parsed.
    ///
    /// # Errors
    ///
    /// Returns an error if all expressions together are too long.
    pub(super) fn count_expression(&self, source: &str, path: &str) -> Result<(), PlanError> {
        self.expression_bytes.set(self.expression_bytes.get() + source.len());
        if self.expression_bytes.get() <= enforced(MAX_TOTAL_SOURCE_BYTES) {
            return Ok(());
        }
        let problem = format!("all expressions of a run together must have at most {MAX_TOTAL_SOURCE_BYTES} bytes");
        Err(PlanError::new(path, problem))
    }

    /// Allows the rest of the run to refer to the steps that were parsed so far.
    pub(super) fn finish_setup(&mut self) {
        self.setup_steps = std::mem::take(&mut self.steps);
    }

    /// Forbids references to the steps and phases of the cycles.
    pub(super) fn start_section(&mut self) {
        self.steps.clear();
        self.phases.clear();
        self.lists.clear();
        self.repeated_steps.clear();
    }

    /// Returns the variables that the expressions of the current step can use, and `extra`.
    pub(super) fn variables(&self, extra: &[&str]) -> VariableNames {
        let item: &[&str] = if self.has_item { &["item"] } else { &[] };
        extra.iter().chain(item).fold(base_variables(), VariableNames::with)
    }

    /// Returns the items for which a step runs. For a template, the list is empty if it depends on parameters.
    pub(super) fn items(&self, for_each: &ForEach, path: &str) -> Result<Vec<Item>, PlanError> {
        let ForEach { items, parameter, step } = for_each;
        // The later step would hide the list, even if it is skipped.
        if let Some(name) = step.as_ref().filter(|name| self.repeated_steps.contains(*name)) {
            return Err(PlanError::new(
                format!("{path}.step"),
                format!("{name}: several earlier steps have this name; rename one of them"),
            ));
        }
        if self.clusters.is_none() && (parameter.is_some() || items.iter().any(|item| item.contains("${"))) {
            return Ok(Vec::new());
        }
        for_each::items(for_each, self.parameters, &self.lists, path)
    }

    /// Allows references to `steps.NAME`, or to `steps["GROUP/MEMBER"]` for the member of a group.
    pub(super) fn add_step(&mut self, path: &str) {
        if !self.steps.insert(path.to_owned()) {
            self.repeated_steps.insert(path.to_owned());
        }
    }

    /// Returns whether a template is being checked.
    pub(super) const fn is_template(&self) -> bool {
        self.clusters.is_none()
    }

    /// Allows `forEach` to use the objects of a `list` step.
    pub(super) fn add_list(&mut self, step: &str, limit: u32) {
        self.lists.insert(step.to_owned(), limit);
    }

    fn has_step(&self, path: &str) -> bool {
        // A list without items has no names. In a template, they can depend on parameters.
        let contains = |path: &str| self.steps.contains(path) || self.setup_steps.contains(path);
        contains(path) || path.find('/').is_some_and(|end| contains(&path[..=end]))
    }

    /// Allows references to `phases.NAME`.
    pub(super) fn add_phase(&mut self, name: &str) {
        self.phases.insert(name.to_owned());
    }

    pub(super) fn parse_condition(
        &self,
        source: &str,
        variables: &VariableNames,
        path: &str,
    ) -> Result<Condition, PlanError> {
        self.count_expression(source, path)?;
        let condition = Condition::parse(source, variables).map_err(|error| PlanError::expression(path, &error))?;
        self.check_references(source, condition.references(), path)?;
        Ok(condition)
    }

    /// Parses a condition that decides whether a step or phase runs.
    pub(super) fn parse_when(&self, source: &str, path: &str) -> Result<Condition, PlanError> {
        self.parse_condition(source, &self.variables(&RESULTS), &format!("{path}.when"))
    }

    /// Parses the condition that ends a `sleep` step.
    pub(super) fn parse_until(&self, source: &str, path: &str) -> Result<Condition, PlanError> {
        self.parse_condition(source, &self.variables(&UNTIL), &format!("{path}.sleep.until"))
    }

    pub(super) fn parse_assertion(&self, assertion: &Assertion, path: &str) -> Result<AssertionPlan, PlanError> {
        let variables = self.variables(&RESULTS);
        let condition = self.parse_condition(&assertion.expression, &variables, &format!("{path}.expression"))?;
        let parse_message = |text: &String| {
            let path = format!("{path}.message");
            self.count_expression(text, &path)?;
            let message = Template::parse(text, &variables).map_err(|error| PlanError::expression(&path, &error))?;
            self.check_references(text, message.references(), &path).map(|()| message)
        };
        let message = assertion.message.as_ref().map(parse_message).transpose()?;
        Ok(AssertionPlan { condition, message })
    }

    pub(super) fn parse_expression(
        &self,
        source: &str,
        variables: &VariableNames,
        path: &str,
    ) -> Result<Expression, PlanError> {
        self.count_expression(source, path)?;
        let expression = Expression::parse(source, variables).map_err(|error| PlanError::expression(path, &error))?;
        self.check_references(source, expression.references(), path)?;
        Ok(expression)
    }

    /// Checks the references of all templates in a JSON tree. Their syntax was checked before.
    pub(super) fn check_json_references(&self, value: &Value, path: &str) -> Result<(), PlanError> {
        match value {
            Value::String(text) if text.contains("${") => {
                let template = Template::parse(text, &self.variables(&[NOTIFICATION_FIELDS.0]))
                    .map_err(|error| PlanError::expression(path, &error))?;
                self.check_references(text, template.references(), path)
            }
            Value::Array(items) => items
                .iter()
                .enumerate()
                .try_for_each(|(index, item)| self.check_json_references(item, &format!("{path}[{index}]"))),
            Value::Object(fields) => fields.iter().try_for_each(|(name, field)| {
                self.check_json_references(field, &format!("{path}.{}", Quoted::new(name)))
            }),
            _ => Ok(()),
        }
    }

    fn check_references<'r>(
        &self,
        source: &str,
        references: impl Iterator<Item = Reference<'r>>,
        path: &str,
    ) -> Result<(), PlanError> {
        for reference in references {
            check_field(reference, &FIXED_FIELDS, path)?;
            let Reference { variable, field, optional } = reference;
            // A `load` step succeeds however many of its requests fail, so only its outputs say anything about them.
            if variable == "loads" || variable == "steps" && source.contains("outputs") {
                let is_read = |load: &&String| field.map_or(variable == "loads", |name| name == *load);
                self.read_loads.borrow_mut().extend(self.loads.iter().filter(is_read).cloned());
            }
            // Fields in `has()` and after `.?` can be missing.
            if optional {
                continue;
            }
            let Some(field) = field else { continue };
            let (known, problem) = match (variable, self.clusters) {
                ("params", _) => (self.parameters.contains_key(field), "no such parameter in spec.parameters"),
                ("roles", Some(clusters)) => (clusters.roles.contains_key(field), "no such role in spec.roles"),
                ("clusters", Some(clusters)) => {
                    (clusters.items.iter().any(|cluster| cluster.name == field), "no such cluster in spec.clusters")
                }
                ("monitors", _) => {
                    let is_known = |monitors: &[Monitor]| monitors.iter().any(|monitor| monitor.name == field);
                    (self.monitors.is_none_or(is_known), "no such monitor in spec.monitors")
                }
                ("loads", Some(_)) => (self.loads.contains(field), "no such load or load step"),
                ("steps", _) => (self.has_step(field), "no such step runs before this one"),
                ("phases", _) => (self.phases.contains(field), "no such phase runs before this one"),
                _ => continue,
            };
            if !known {
                let clusters = self.clusters.into_iter();
                let known: Vec<&str> = match variable {
                    "params" => self.parameters.keys().map(String::as_str).collect(),
                    "roles" => clusters.flat_map(|it| it.roles.keys()).map(String::as_str).collect(),
                    "clusters" => clusters.flat_map(|it| &it.items).map(|cluster| cluster.name.as_str()).collect(),
                    "monitors" => self.monitors.into_iter().flatten().map(|it| it.name.as_str()).collect(),
                    "loads" => self.loads.iter().map(String::as_str).collect(),
                    "steps" => self.steps.union(&self.setup_steps).map(String::as_str).collect(),
                    _ => self.phases.iter().map(String::as_str).collect(),
                };
                let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
                return Err(PlanError::new(path, format!("{variable}.{field}: {problem} (available: {known})")));
            }
        }
        Ok(())
    }
}

/// Evaluates parameters that refer to other parameters.
///
/// # Errors
///
/// Returns an error for a circular reference, an unknown parameter or a failing expression.
pub(crate) fn resolve_parameters(parameters: &[Parameter]) -> Result<BTreeMap<String, String>, PlanError> {
    if parameters.len() > enforced(MAX_PARAMETERS) {
        let problem = format!("must have at most {MAX_PARAMETERS} items, but has {}", parameters.len());
        return Err(PlanError::new("spec.parameters", problem));
    }
    check_unique("spec.parameters", parameters.iter().map(|parameter| parameter.name.as_str()))?;
    let declared: BTreeMap<&str, (usize, &str)> =
        parameters.iter().enumerate().map(|(index, it)| (it.name.as_str(), (index, it.value.as_str()))).collect();
    let mut resolved = BTreeMap::new();
    for parameter in parameters {
        resolve_parameter(&parameter.name, &declared, &mut resolved, &mut Vec::new())?;
    }
    Ok(resolved)
}

fn resolve_parameter(
    name: &str,
    declared: &BTreeMap<&str, (usize, &str)>,
    resolved: &mut BTreeMap<String, String>,
    stack: &mut Vec<String>,
) -> Result<(), PlanError> {
    if resolved.contains_key(name) {
        return Ok(());
    }
    let Some((index, text)) = declared.get(name) else {
        let from = stack.last().map_or_else(String::new, |last| format!("parameter {last} refers to "));
        return Err(PlanError::new("spec.parameters", format!("{from}params.{name}, which does not exist")));
    };
    let path = format!("spec.parameters[{index}].value");
    if let Some(start) = stack.iter().position(|it| it == name) {
        let mut names = stack[start..].to_vec();
        names.push(name.to_owned());
        return Err(PlanError::new(path, format!("parameters have a circular reference: {}", names.join(" -> "))));
    }
    let value = if text.contains("${") {
        // Parsed twice, because otherwise all parameters of a chain would be in memory together.
        let parse = || {
            Template::parse(text, &VariableNames::new(["params"])).map_err(|error| PlanError::expression(&path, &error))
        };
        let needed: BTreeSet<String> = parse()?.references().filter_map(|it| it.field.map(str::to_owned)).collect();
        stack.push(name.to_owned());
        for needed in &needed {
            resolve_parameter(needed, declared, resolved, stack)?;
        }
        stack.pop();
        let mut scope = Scope::new();
        scope.set("params", serde_json::to_value(&*resolved).unwrap_or_default());
        parse()?.render(&scope).map_err(|error| PlanError::expression(&path, &error))?
    } else {
        (*text).to_owned()
    };
    resolved.insert(name.to_owned(), value);
    if resolved.values().map(String::len).sum::<usize>() > enforced(MAX_PARAMETER_BYTES) {
        let problem = format!("the values of all parameters together must have at most {MAX_PARAMETER_BYTES} bytes");
        return Err(PlanError::new("spec.parameters", problem));
    }
    Ok(())
}

/// Returns an error if a name is too long or not unique. Parsing doesn't rely on the same checks in the schema.
pub(super) fn check_unique<'n>(path: &str, names: impl Iterator<Item = &'n str>) -> Result<(), PlanError> {
    let mut seen = BTreeSet::new();
    for name in names {
        if name.len() > MAX_NAME_BYTES {
            return Err(PlanError::new(path, format!("names must have at most {MAX_NAME_BYTES} bytes")));
        }
        if !seen.insert(name) {
            return Err(PlanError::new(path, format!("the name {name} must be unique")));
        }
    }
    Ok(())
}

/// Returns the expressions that monitors keep in their parsed form.
pub(super) fn monitor_expressions(monitors: &[Monitor]) -> impl Iterator<Item = &String> {
    monitors.iter().flat_map(|it| it.value.iter().chain(it.alerts.iter().map(|rule| &rule.when)))
}
