//! Compares the output of a release with today's. Today's output can have more fields and items, other wording and other statistics.

use serde_json::{Value, json};

/// Fields whose strings can change.
const WORDING: [&str; 7] = ["cause", "fix", "generatedBy", "message", "skip", "summary", "version"];
/// Fields with estimates, whose values can change.
const STATISTICS: [&str; 5] = ["drift", "lower", "outliers", "significance", "upper"];
/// Bounds of intervals, which are absent if there are too few samples.
const BOUNDS: [&str; 2] = ["high", "low"];
/// Relative difference that another order of additions can cause.
const ROUNDING: f64 = 1e-9;

/// Returns a message for each part of `released` that `current` lacks.
pub fn find(path: &str, released: &Value, current: &Value) -> Vec<String> {
    match (released, current) {
        (Value::Object(released), Value::Object(current)) => {
            let fields = released.iter().filter(|(name, _)| !BOUNDS.contains(&name.as_str()));
            let compare = |(name, old): (&String, &Value)| match current.get(name) {
                None => vec![format!("{path}.{name} is missing")],
                Some(_) if STATISTICS.contains(&name.as_str()) => Vec::new(),
                Some(Value::String(_)) if old.is_string() && WORDING.contains(&name.as_str()) => Vec::new(),
                Some(new) => find(&format!("{path}.{name}"), old, new),
            };
            fields.flat_map(compare).collect()
        }
        (Value::Array(released), Value::Array(current)) => find_in_items(path, released, current),
        _ if is_equal(released, current) => Vec::new(),
        _ => vec![format!("{path} was {released}, but is {current}")],
    }
}

/// Compares each released item with the most similar current item of the same name. Each current item is used once.
fn find_in_items(path: &str, released: &[Value], current: &[Value]) -> Vec<String> {
    let (mut unused, mut found): (Vec<&Value>, _) = (current.iter().collect(), Vec::new());
    for (index, old) in released.iter().enumerate() {
        let path = format!("{path}[{}]", old["name"].as_str().map_or_else(|| index.to_string(), str::to_owned));
        let candidates = unused.iter().enumerate().filter(|(_, new)| new["name"] == old["name"]);
        match candidates.map(|(at, new)| (at, find(&path, old, new))).min_by_key(|(_, messages)| messages.len()) {
            Some((at, messages)) => {
                unused.remove(at);
                found.extend(messages);
            }
            None => found.push(format!("{path} is missing")),
        }
    }
    found
}

fn is_equal(released: &Value, current: &Value) -> bool {
    match (released.as_f64(), current.as_f64()) {
        (Some(old), Some(new)) if released.is_f64() || current.is_f64() => (old - new).abs() <= ROUNDING * old.abs(),
        _ => released == current,
    }
}

#[test]
fn additions_wording_and_statistics_are_accepted() {
    let released = json!({"summary": "a", "metrics": [{"name": "m", "mean": 0.3, "low": 1, "drift": 1}]});
    let metrics = json!([{"name": "new"}, {"name": "m", "mean": 0.1 + 0.2, "drift": 2, "new": 1}]);
    assert_eq!(find("", &released, &json!({"summary": "b", "metrics": metrics})), [""; 0]);
}

#[test]
fn lost_fields_items_and_values_are_found() {
    let released = json!({"alerts": [{}, {}], "message": "a", "metrics": [{"name": "m"}], "summary": {"tests": 2}});
    let current = json!({"alerts": [{}], "metrics": [{"name": "n"}], "summary": {"tests": 1}});
    let expected =
        [".alerts[1] is missing", ".message is missing", ".metrics[m] is missing", ".summary.tests was 2, but is 1"];
    assert_eq!(find("", &released, &current), expected);
}
