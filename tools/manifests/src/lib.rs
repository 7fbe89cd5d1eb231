//! Objects that install the API: the CRDs, and the admission policy that validates the specs of runs and prevents changes of specs.
//!
//! The API server would also evaluate validation rules of the schema for each write of a status or a finalizer. The policy evaluates only
//! new and changed specs.
//!
//! This crate may use `soak-api`. `cargo xtask generate` and the tests use it, but the product doesn't.

mod copies;
mod old_names;
mod stubs;

use std::collections::BTreeSet;

use kube::{CustomResourceExt, Resource};
use serde_json::{Value, json};

use soak_api::{
    FailureInjection, SoakRun,
    names::GROUP,
    stored::{Shape, table},
};

/// Fields of a spec that can be changed at any time. If `rerunToken` changes, all other fields can change too.
const CHANGEABLE: [&str; 5] = ["abort", "rerunToken", "resumeToken", "suspend", "ttlAfterFinished"];

/// Keyword of the CEL rules in a schema.
const RULES: &str = "x-kubernetes-validations";
/// Maximum length of the message about an invalid spec. The API server would replace a much longer one.
const MAX_MESSAGE: usize = 2_048;

/// Returns the custom resource definitions to install. The CEL rules of runs are in the [`admission`] policy instead.
pub fn crds() -> Vec<Value> {
    let mut crds = crds_with_rules();
    remove_rules(&mut crds[0]);
    crds
}

fn crds_with_rules() -> Vec<Value> {
    let mut crds = soak_api::crds();
    crds.iter_mut().for_each(stubs::add);
    copies::shorten(&mut crds[0]);
    crds
}

fn spec_schema(crd: &Value) -> &Value {
    &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
}

/// Returns a field of a run's spec, and its old name if it has one.
fn with_old_name(name: &'static str) -> impl Iterator<Item = &'static str> {
    let renamed = table::spec(&SoakRun::kind(&())).into_iter().flat_map(Shape::fields);
    [name].into_iter().chain(renamed.filter(move |it| it.new == name).map(|it| it.path))
}

/// Returns the admission policy for runs and injections and its binding. Both have the name of the runs' CRD.
///
/// The fields in the engine's digest of a run's spec are fixed until `rerunToken` changes. An edit that passes here would end the run.
/// An injection reverts what its journal contains, so a changed fault would have no effect.
pub fn admission() -> [Value; 2] {
    let name = SoakRun::crd_name();
    let value = |object: &str, field: &str| format!("{object}.spec[?{field}].orValue(dyn(null))");
    let (new, old) = (value("object", "field"), value("oldObject", "field"));
    // An empty list and `false` are equivalent to an unset field.
    let empty = |value: &str| format!("[dyn(null), dyn(false), dyn([])].exists(empty, empty == {value})");
    let changed = format!(
        "{fields}.filter(field, {new} != {old} && !({new_empty} && {old_empty}) && !(field == 'monitors' && {same_monitors}))",
        same_monitors = only_drops_record(),
        fields = json!(fixed_fields()),
        new_empty = empty(&new),
        old_empty = empty(&old),
    );
    let is_changed = |field| ["object", "oldObject"].map(|it| value(it, &format!("'{field}'"))).join(" != ");
    let is_rerun = with_old_name("rerunToken").map(is_changed).collect::<Vec<_>>().join(" || ");
    // Each expression has its own limit of cost, so the sections with steps get separate variables.
    let mut problems = problems(spec_schema(&crds_with_rules()[0]), "object.spec", "'spec'", 0);
    let mut variables = vec![json!({"name": "changed", "expression": changed})];
    for (number, expression) in problems.iter_mut().enumerate() {
        variables.push(json!({"name": format!("problems{number}"), "expression": expression}));
        *expression = format!("variables.problems{number}");
    }
    variables.push(json!({"name": "problems", "expression": problems.join(" + ")}));
    let old_names = old_names::add(&mut variables);
    let policy = json!({
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingAdmissionPolicy",
        "metadata": {"name": name},
        "spec": {
            "failurePolicy": "Fail",
            // These are the defaults of the API server. The field is atomic, so without them a second field manager would cause a conflict.
            "matchConstraints": {
                "matchPolicy": "Equivalent",
                "namespaceSelector": {},
                "objectSelector": {},
                "resourceRules": [{
                    "apiGroups": [GROUP],
                    "apiVersions": ["*"],
                    "resources": [SoakRun::plural(&()), FailureInjection::plural(&())],
                    "operations": ["CREATE", "UPDATE"],
                    "scope": "*",
                }],
            },
            "matchConditions": [{"name": "spec-is-new", "expression": "oldObject == null || object.spec != oldObject.spec"}],
            "variables": variables,
            "validations": [{
                // A stored object can still be suspended and aborted.
                "expression": format!("oldObject != null && !({is_rerun}) || {old_names} == ''"),
                "messageExpression": message(&old_names),
                "reason": "Invalid",
            }, {
                "expression": "object.kind != 'SoakRun' || variables.problems == ''",
                "messageExpression": message("variables.problems"),
                "reason": "Invalid",
            }, {
                "expression": format!("oldObject == null || {is_rerun} || variables.changed.size() == 0"),
                "messageExpression": concat!(
                    "'spec.' + variables.changed.join(', spec.') + (object.kind == 'FailureInjection' ? ",
                    "': only abort and ttlAfterFinished can be changed; create another injection instead' : ",
                    "': only suspend, resumeToken, abort and ttlAfterFinished can be changed; ",
                    "to start a new run attempt with the new spec, also change rerunToken')",
                ),
                "reason": "Invalid",
            }],
        },
    });
    let binding = json!({
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingAdmissionPolicyBinding",
        "metadata": {"name": name},
        "spec": {"policyName": name, "validationActions": ["Deny"]},
    });
    [policy, binding]
}

/// Returns the expression for the message about a list of problems.
fn message(problems: &str) -> String {
    format!("{problems}.substring(2, size({problems}) < {MAX_MESSAGE} ? size({problems}) : {MAX_MESSAGE})")
}

/// Returns an expression that is true if the new monitors differ from the old ones only by a missing `policy: Record`.
///
/// Stored runs have that value from a default of their CRD, and a client-side apply of their unchanged manifest removes it.
fn only_drops_record() -> String {
    let (new, old) = ("dyn(object.spec)['monitors']", "dyn(oldObject.spec)['monitors']");
    let same_source = "now[key].all(name, name in was[key]) && was[key].all(name, name in now[key] ? \
                       now[key][name] == was[key][name] : (name == 'policy' && was[key][name] == 'Record'))";
    let same_monitor = format!(
        "size(now) == size(was) && was.all(key, key in now && \
         (now[key] == was[key] || key in ['podHealth', 'podLogs'] && {same_source}))"
    );
    let indexes: Value = (0..soak_api::spec::monitor::MAX_MONITORS).collect();
    format!(
        "[dyn(object.spec), dyn(oldObject.spec)].all(it, 'monitors' in it && it['monitors'] != null) && size({new}) == size({old}) && \
         {indexes}.all(i, i >= size({new}) || [{new}[i]].all(now, [{old}[i]].all(was, {same_monitor})))"
    )
}

/// Translates the rules of a schema. Each returned expression is empty if its rules hold, and otherwise has `; FIELD: MESSAGE` for each
/// problem. `value` and `path` are the expressions for the value and its field, and `depth` is the number of lists around it.
fn problems(schema: &Value, value: &str, path: &str, depth: usize) -> Vec<String> {
    let mut problems = Vec::new();
    // A rule can rely on the earlier rules of its value, such as the format of a duration.
    let rules = schema[RULES].as_array().into_iter().flatten().rfold("''".to_owned(), |others, rule| {
        let condition = ignore_nulls(rule["rule"].as_str().unwrap_or_default()).replace("self", value);
        format!("(!({condition}) ? '; ' + {path} + ': ' + {} : {others})", rule["message"])
    });
    problems.extend(schema.get(RULES).map(|_| rules));
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let nested = self::problems(field, &format!("{value}['{name}']"), &format!("{path} + '.{name}'"), depth);
        let is_set = format!("'{name}' in {value} && {value}['{name}'] != null");
        problems.extend((!nested.is_empty()).then(|| format!("({is_set} ? {} : '')", nested.join(" + "))));
    }
    if let Some((items, count)) = schema.get("items").zip(schema["maxItems"].as_u64()) {
        let (index, item) = (format!("i{depth}"), format!("item{depth}"));
        let nested =
            self::problems(items, &item, &format!("{path} + '[' + string({index}) + ']'"), depth + 1).join(" + ");
        // The CEL of older API servers has no loop with an index.
        let indexes = format!("{}.filter({index}, {index} < size({value}))", (0..count).collect::<Value>());
        let each = format!("{indexes}.map({index}, [{value}[{index}]].map({item}, {nested})[0]).join('')");
        problems.extend((!nested.is_empty()).then_some(each));
    }
    problems.iter().map(|problem| problem.replace("' + '", "")).collect()
}

/// Makes `has(field)` false for `null`, which rendered templates contain. That is its meaning in a schema, but not in a policy.
fn ignore_nulls(rule: &str) -> String {
    let mut parts = rule.split("has(");
    let start = parts.next().unwrap_or_default().to_owned();
    let calls = parts.filter_map(|part| part.split_once(')'));
    calls.fold(start, |text, (field, rest)| format!("{text}(has({field}) && {field} != null){rest}"))
}

/// Removes the CEL rules from a schema.
fn remove_rules(schema: &mut Value) {
    match schema {
        Value::Object(fields) => {
            fields.remove(RULES);
            fields.values_mut().for_each(remove_rules);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_rules),
        _ => {}
    }
}

/// Removes the descriptions of a schema and of all fields in it.
fn remove_descriptions(schema: &mut Value) {
    let Value::Object(keywords) = schema else { return };
    keywords.remove("description");
    for keyword in ["items", "additionalProperties"] {
        keywords.get_mut(keyword).into_iter().for_each(remove_descriptions);
    }
    let fields = keywords.get_mut("properties").and_then(Value::as_object_mut);
    fields.into_iter().flatten().for_each(|(_, field)| remove_descriptions(field));
}

/// Returns all fields of the specs that can't be changed, as the schemas define them. A field that only one of the kinds has is never
/// set in the other.
fn fixed_fields() -> BTreeSet<String> {
    let mut fields = BTreeSet::new();
    for crd in &crds_with_rules()[..2] {
        fields.extend(spec_schema(crd)["properties"].as_object().into_iter().flatten().map(|(field, _)| field.clone()));
    }
    fields.retain(|field| !CHANGEABLE.into_iter().flat_map(with_old_name).any(|it| it == field));
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Maximum size of a CRD as JSON. Client-side apply copies it into an annotation, and annotations are limited to 262,144 bytes.
    const MAX_CRD_BYTES: usize = 256_000;

    #[test]
    fn crds_leave_room_for_client_side_apply() {
        for crd in crds() {
            let bytes = crd.to_string().len();
            assert!(bytes <= MAX_CRD_BYTES, "{}: {bytes} bytes", crd["metadata"]["name"]);
        }
    }

    /// A default would become part of the digest of stored runs, because the step is serialized as it was written.
    #[test]
    fn load_step_has_fields_of_loads_and_no_default() {
        let crds = crds();
        let fields = &spec_schema(&crds[0])["properties"];
        let step = &fields["phases"]["items"]["properties"]["steps"]["items"]["properties"]["load"];
        let names = |schema: &Value| schema["properties"].as_object().unwrap().keys().cloned().collect::<BTreeSet<_>>();
        let difference = &names(step) ^ &names(&fields["loads"]["items"]);
        assert_eq!(Vec::from_iter(difference), ["duration", "name"]);
        assert!(!step.to_string().contains(r#""default":"#), "{step}");
        assert_eq!(step["properties"]["k6"]["properties"]["script"].get("maxLength"), None);
    }

    #[test]
    fn policy_has_each_rule_that_crd_lacks() {
        let count = |value: &Value, text: &str| value.to_string().matches(text).count();
        assert_eq!(count(&crate::crds()[0], RULES), 0);
        assert_eq!(count(&admission()[0], ") ? '; spec"), count(&crds_with_rules()[0], r#""rule":"#));
    }

    /// The API server compiles an expression in a time that grows with the square of its length, and admits no run until then.
    #[test]
    fn expressions_of_policy_are_short() {
        for variable in admission()[0]["spec"]["variables"].as_array().unwrap() {
            let length = variable["expression"].as_str().unwrap().len();
            assert!(length < 13_000, "{}: {length} bytes", variable["name"]);
        }
    }

    #[test]
    fn only_fields_that_control_a_run_can_change() {
        let fields = fixed_fields();
        assert!(fields.len() > 20, "{fields:?}");
        for field in ["phases", "cycles", "serviceAccountName", "templateRef", "patch", "alternatives", "recovery"] {
            assert!(fields.iter().any(|fixed| fixed == field), "{field} is not fixed");
        }
        assert!(!fields.iter().any(|field| CHANGEABLE.contains(&field.as_str())));
    }
}
