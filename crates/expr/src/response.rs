//! Rule for the variable `response`: no expression can read a body that the operator could not decode.

use serde_json::Value;

use super::{Reference, Scope};

/// Returns the reason why the body of a response could not be decoded, or `None` if the response has a body.
pub fn body_error(response: &Value) -> Option<&str> {
    response["error"].as_str().filter(|_| response.get("body").is_none())
}

/// Returns the reason why a reference can't be read. Optional fields and `has` would otherwise treat an unknown body as a harmless one.
pub(super) fn find_unreadable<'a>(reference: Reference<'_>, scope: &'a Scope) -> Option<&'a str> {
    if reference.variable != "response" || !matches!(reference.field, None | Some("body" | "json")) {
        return None;
    }
    body_error(scope.get("response")?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::Condition, *};

    #[test]
    fn condition_on_undecodable_body_is_error() {
        let scope = Scope::new().with("response", json!({"status": 200, "headers": {}, "error": "unknown encoding"}));
        let evaluate = |source| Condition::parse(source, &scope.variable_names()).unwrap().evaluate(&scope);
        for source in [
            "!response.body.contains('ERROR')",
            "response.?json.?errors.orValue(0) == 0",
            "!has(response.json)",
            "!response['body'].contains('ERROR')",
        ] {
            let error = evaluate(source).unwrap_err();
            assert!(!error.is_missing() && error.to_string().contains("unknown encoding"), "{source}: {error}");
        }
        assert_eq!(evaluate("response.status == 200 && has(response.error)"), Ok(true));
    }
}
