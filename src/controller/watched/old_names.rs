//! Limits of fields with old names. Their stubs in the CRDs have none, and without the admission policy a new object can have them too.

use std::{collections::BTreeMap, sync::LazyLock};

use jsonschema::{Validator, error::ValidationErrorKind as Kind};
use serde_json::Value;

use soak_api::{limits, schemas, stored};
use soak_plan::PlanError;

/// Schemas of the specs by kind. They are compiled when the first old name appears.
static SCHEMAS: LazyLock<BTreeMap<String, Validator>> = LazyLock::new(|| {
    let compile = |kind: &String| Some((kind.clone(), jsonschema::validator_for(schemas::find_spec(kind)?).ok()?));
    schemas::by_kind().keys().filter_map(compile).collect()
});

/// Checks a spec with old names against the limits of the new ones. Other problems are left to the parser.
pub(super) fn check_limits(kind: &str, spec: &str) -> Result<(), PlanError> {
    let Ok(mut spec) = limits::parse::<Value>(spec) else { return Ok(()) };
    if stored::upgrade_spec(kind, &mut spec).is_empty() {
        return Ok(());
    }
    let mut errors = SCHEMAS.get(kind).into_iter().flat_map(|schema| schema.iter_errors(&spec));
    let exceeded = errors.find(|error| {
        matches!(
            error.kind(),
            Kind::MaxItems { .. }
                | Kind::MaxLength { .. }
                | Kind::MaxProperties { .. }
                | Kind::Maximum { .. }
                | Kind::MinItems { .. }
                | Kind::MinLength { .. }
                | Kind::Minimum { .. }
                | Kind::Pattern { .. }
        )
    });
    match exceeded {
        Some(error) => {
            let path = format!("spec{}", error.instance_path().as_str().replace('/', "."));
            Err(PlanError::new(path, error.masked().to_string()))
        }
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn old_field_has_limits_of_new_one() {
        let check = |kind, spec: Value| check_limits(kind, &spec.to_string()).err().map(|error| error.path);
        assert_eq!(check("SoakRun", json!({"exclusive": {"key": "a"}})), None);
        assert_eq!(check("SoakRun", json!({"exclusive": {"key": "../a"}})).unwrap(), "spec.mutex.name");
        assert_eq!(check("SoakRun", json!({"targets": vec![json!({"name": "a"}); 99]})).unwrap(), "spec.clusters");
        let faults = vec![json!({"podKill": {}}); 99];
        assert_eq!(check("FailureInjection", json!({"oneOf": faults})).unwrap(), "spec.alternatives");
    }
}
