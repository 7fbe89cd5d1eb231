//! Suggests the value that a user has probably meant with a plain number.

use serde_json::Value;

/// Fields whose durations are usually below a second.
const SHORT_DURATIONS: [&str; 3] = ["delay", "jitter", "latency"];
/// Fields without a pattern in the schema, each with the unit of its usual values.
const UNITS: [(&str, &str); 2] = [("loss", "%"), ("bandwidth", "Mbit")];

/// Describes a number in a field that needs a string. `schema` is that of the field.
pub(super) fn describe_number(path: &str, schema: &Value, number: &Value) -> String {
    let name = path.rsplit('.').next().unwrap_or_default();
    if schema.to_string().contains("must be a duration") {
        let [first, second] = if SHORT_DURATIONS.contains(&name) { ["ms", "s"] } else { ["s", "m"] };
        return format!("{number} has no unit; write a duration such as {number}{first} or {number}{second}");
    }
    let pattern = schema["pattern"].as_str().and_then(|pattern| regex::Regex::new(pattern).ok());
    let unit = match pattern {
        Some(pattern) => ["", "%", "Mi"].into_iter().find(|unit| pattern.is_match(&format!("{number}{unit}"))),
        None if path.contains(".network.") => UNITS.iter().find(|(field, _)| *field == name).map(|(_, unit)| *unit),
        None => None,
    };
    match unit.unwrap_or_default() {
        "" => format!("must have the type string; write \"{number}\" in quotes"),
        unit => format!("{number} has no unit; write {number}{unit}"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::input::schema;

    #[test]
    fn hint_leads_to_valid_and_likely_value() {
        for (fault, hint) in [
            (json!({"network": {"delay": 200}}), "such as 200ms"),
            (json!({"network": {"loss": 10}}), "write 10%"),
            (json!({"network": {"bandwidth": 10}}), "write 10Mbit"),
            (json!({"stress": {"memory": 256}}), "write 256Mi"),
            (json!({"podKill": {}, "duration": 30}), "such as 30s"),
        ] {
            let object = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "metadata": {"name": "a"}, "spec": fault});
            let problems = schema::check(&object);
            assert!(problems.iter().any(|it| it.problem.contains(hint)), "{hint}: {problems:?}");
        }
    }
}
