//! CEL expressions that find the names of format 1 in a spec. Templates of injections have no schema, so these follow the table alone.

use serde_json::{Map, Value, json};

use soak_api::stored::{Conversion, Field, Rule, Segment, Shape, segments};

/// Number of lists of steps around the most deeply nested step: that of its phase, and that of its parallel group.
const MAX_NESTING: usize = 2;

/// Value in a spec.
#[derive(Clone)]
pub(super) struct Place {
    /// Expression for the value.
    value: String,
    /// Expression for its path in a message.
    path: String,
    /// Number of variables in scope.
    depth: usize,
    /// Shapes around it.
    shapes: Vec<*const Shape>,
}

impl Place {
    pub(super) fn spec() -> Self {
        Self { value: "dyn(object.spec)".into(), path: "'spec'".into(), depth: 0, shapes: Vec::new() }
    }
}

/// Returns expressions that are empty without old names, and otherwise have `; FIELD: MESSAGE` for each.
pub(super) fn find(shape: &Shape, place: &Place) -> Vec<String> {
    let mut place = place.clone();
    if place.shapes.iter().filter(|outer| std::ptr::eq(**outer, shape)).count() == MAX_NESTING {
        return Vec::new();
    }
    place.shapes.push(shape);
    let of_rule = |rule: &Rule| match rule {
        Rule::Field(field) => each(segments(field.split().0), &place, &|parent| find_field(field, parent)),
        Rule::Values(path, names) => each(segments(path), &place, &|Place { value, path, .. }| {
            let names: Map<String, Value> = names.iter().map(|(old, new)| ((*old).into(), json!(new))).collect();
            let message = format!("'; ' + {path} + ': ' + {value} + ' was renamed; use ' + known[{value}]");
            Some(format!(
                "[{}].map(known, type({value}) == string && {value} in known ? {message} : '')[0]",
                json!(names)
            ))
        }),
        Rule::Contains(path, inner) | Rule::Template(path, inner) => {
            each(segments(path), &place, &|place| Some(find(inner, place).join(" + ")).filter(|all| !all.is_empty()))
        }
        Rule::Expressions(_) | Rule::Strings(_) | Rule::Checkpointed(_) | Rule::Defaults { .. } => None,
    };
    shape.rules.iter().filter_map(of_rule).map(|expression| expression.replace("' + '", "")).collect()
}

fn find_field(field: &Field, Place { value, path, .. }: &Place) -> Option<String> {
    let (old, new) = (field.split().1, field.new);
    let is_old = match field.conversion {
        // The name has stayed.
        Conversion::Seed => return None,
        // A role can have this name.
        Conversion::Lifted(values) => format!(" && {value}['{old}'] in {}", json!(values)),
        // The runs of a stored schedule keep a selector that is an expression.
        Conversion::Selector => format!(" && !(type({value}['{old}']) == string && {value}['{old}'].contains('${{'))"),
        _ => String::new(),
    };
    let problem = if new.is_empty() { "was removed".to_owned() } else { format!("was renamed; use {new}") };
    Some(format!("(type({value}) == map && '{old}' in {value}{is_old} ? '; ' + {path} + '.{old}: {problem}' : '')"))
}

/// Returns the expression that joins the results of a check of each value at a path.
fn each(
    mut segments: impl Iterator<Item = Segment>,
    Place { value, path, depth, shapes }: &Place,
    check: &dyn Fn(&Place) -> Option<String>,
) -> Option<String> {
    let outer = |value: String, path: String, depth| Place { value, path, depth, shapes: shapes.clone() };
    let Some(segment) = segments.next() else { return check(&outer(value.clone(), path.clone(), *depth)) };
    let (name, item) = (format!("n{depth}"), format!("v{depth}"));
    let (items, suffix) = if segment.is_list {
        (format!("(type({value}[{name}]) == list ? {value}[{name}] : [])"), " + '[]'")
    } else {
        (format!("[{value}[{name}]]"), "")
    };
    let inner = each(segments, &outer(item.clone(), format!("{path} + '.' + {name}{suffix}"), depth + 1), check)?;
    let names: Value = segment.names().collect();
    Some(format!(
        "{names}.map({name}, type({value}) == map && {name} in {value}, {items}.map({item}, {inner}).join('')).join('')"
    ))
}
