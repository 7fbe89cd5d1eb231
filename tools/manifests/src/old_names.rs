//! CEL variables that find the names of format 1 in a spec. Templates of injections have no schema, so these follow the table alone.
//!
//! The API server admits nothing while it compiles a policy, and that time grows with the square of the length of an expression. So one
//! variable collects all values of a shape, and each rule has a short, separate expression.

use kube::Resource;
use serde_json::{Value, json};

use soak_api::{
    FailureInjection, SoakRun,
    stored::{Conversion, Field, Rule, Shape, segments, table},
};

/// Adds the variables, and returns an expression that is empty without old names, and otherwise has `; FIELD: MESSAGE` for each.
pub(super) fn add(variables: &mut Vec<Value>) -> String {
    let mut define = |expression: String| {
        let name = format!("oldNames{}", variables.len());
        variables.push(json!({"name": name, "expression": expression}));
        format!("variables.{name}")
    };
    let mut places: Vec<(&Shape, Values)> = Vec::new();
    for kind in [SoakRun::kind(&()), FailureInjection::kind(&())] {
        let expression = format!("(object.kind == '{kind}' ? [dyn(object.spec)] : [])");
        places.extend(table::spec(&kind).map(|shape| (shape, Values { expression, depth: 1 })));
    }
    let mut problems = Vec::new();
    for shape in table::WRITTEN {
        let own: Vec<Values> = places.extract_if(.., |it| std::ptr::eq(it.0, shape)).map(|it| it.1).collect();
        let Some(mut values) = Values::merge(&own, &mut define) else { continue };
        // Parallel groups can't contain further ones.
        let nested = inner_places(shape, &values).filter(|it| std::ptr::eq(it.0, shape)).map(|it| it.1);
        let all: Vec<Values> = nested.chain([values.clone()]).collect();
        values = Values::merge(&all, &mut define).unwrap_or(values);
        places.extend(inner_places(shape, &values));
        let checks = shape.rules.iter().map(|rule| check(rule, &values)).filter(|checks| !checks.is_empty());
        problems.extend(checks.map(|checks| define(checks.join(" + "))));
    }
    define(problems.join(" + "))
}

/// Returns the values within those of a shape that have a shape themselves.
fn inner_places<'a>(shape: &'a Shape, values: &'a Values) -> impl Iterator<Item = (&'static Shape, Values)> + 'a {
    let contained = shape.rules.iter().filter_map(|rule| match rule {
        Rule::Contains(path, inner) | Rule::Template(path, inner) => Some((*path, *inner)),
        _ => None,
    });
    contained.flat_map(|(path, inner)| {
        values.select(path).into_iter().map(move |Selection { values, fields, .. }| {
            (inner, if fields.is_empty() { values } else { values.map(&format!("it{fields}.orValue({{}})"), 0) })
        })
    })
}

/// Returns an expression for each old name of a rule.
fn check(rule: &Rule, values: &Values) -> Vec<String> {
    let mut all = Vec::new();
    match rule {
        Rule::Field(field) => {
            let (parent, old) = field.split();
            let problem = if field.new.is_empty() { "was removed".into() } else { renamed(field.new) };
            for selection in values.select(parent) {
                let selection = selection.field(old);
                all.extend(is_old(field, &selection.optional()).map(|it| selection.report(&it, &problem)));
            }
        }
        Rule::Values(path, names) => {
            for selection in values.select(path) {
                all.extend(names.iter().map(|(old, new)| {
                    let condition = format!("{}.orValue('') == '{old}'", selection.optional());
                    selection.report(&condition, &format!("{old} {}", renamed(new)))
                }));
            }
        }
        Rule::Contains(..)
        | Rule::Template(..)
        | Rule::Expressions(_)
        | Rule::Strings(_)
        | Rule::Checkpointed(_)
        | Rule::Defaults { .. } => {}
    }
    all
}

fn renamed(new: &str) -> String {
    format!("was renamed; use {new}")
}

/// Returns the condition under which an optional value is an old field.
fn is_old(field: &Field, value: &str) -> Option<String> {
    Some(match field.conversion {
        // The name has stayed.
        Conversion::Seed => return None,
        // A role can have this name.
        Conversion::Lifted(values) => format!("{value}.orValue('') in {}", json!(values)),
        // The runs of a stored schedule keep a selector that is an expression.
        Conversion::Selector => {
            format!("{value}.hasValue() && !(type({value}.value()) == string && {value}.value().contains('${{'))")
        }
        _ => format!("{value}.hasValue()"),
    })
}

/// Values in nested lists, which the CEL of Kubernetes 1.30 can't flatten.
#[derive(Clone)]
struct Values {
    expression: String,
    /// Number of lists around each value.
    depth: usize,
}

impl Values {
    /// Returns a variable with all values, if there are any.
    fn merge(all: &[Self], define: &mut impl FnMut(String) -> String) -> Option<Self> {
        let depth = all.iter().map(|it| it.depth).max()?;
        let wrap = |it: &Self| (it.depth..depth).fold(it.expression.clone(), |inner, _| format!("[{inner}]"));
        let parts: Vec<String> = all.iter().map(|it| format!("dyn({})", wrap(it))).collect();
        Some(Self { expression: define(parts.join(" + ")), depth })
    }

    /// Applies a macro to each list, and an expression to each value `it`.
    fn apply(&self, function: &str, expression: &str) -> String {
        let lists = format!(".{function}(it, it").repeat(self.depth - 1);
        format!("{}{lists}.{function}(it, {expression}{}", self.expression, ")".repeat(self.depth))
    }

    /// Replaces each value by an expression that has `depth` lists around its own values.
    fn map(&self, expression: &str, depth: usize) -> Self {
        Self { expression: self.apply("map", expression), depth: self.depth + depth }
    }

    /// Returns a selection for each alternative of a path.
    fn select(&self, path: &'static str) -> Vec<Selection> {
        let mut all = vec![Selection { values: self.clone(), fields: String::new(), path: String::new() }];
        for segment in segments(path) {
            let fields = all.iter().flat_map(|parent| segment.names().map(|name| parent.field(name)));
            all = fields.map(|field| if segment.is_list { field.items() } else { field }).collect();
        }
        all
    }
}

/// Field of some values.
struct Selection {
    values: Values,
    /// Way from a value to the field, such as `.?wait.?until`.
    fields: String,
    /// Path for messages, from the start of the shape.
    path: String,
}

impl Selection {
    fn field(&self, name: &str) -> Self {
        let path = if self.path.is_empty() { name.to_owned() } else { format!("{}.{name}", self.path) };
        Self { values: self.values.clone(), fields: format!("{}.?{name}", self.fields), path }
    }

    /// Selects the items of a list. In a template, an expression can stand in its place.
    fn items(&self) -> Self {
        let list = format!("{}.orValue([])", self.optional());
        let values = self.values.map(&format!("type({list}) == list ? {list} : []"), 1);
        Self { values, fields: String::new(), path: format!("{}[]", self.path) }
    }

    fn optional(&self) -> String {
        format!("it{}", self.fields)
    }

    /// Returns an expression with a problem if one of the values meets a condition.
    fn report(&self, condition: &str, problem: &str) -> String {
        format!("({} ? '; {}: {problem}' : '')", self.values.apply("exists", condition), self.path)
    }
}
