//! Health checks and actions for Argo CD, and health expressions for Flux. The test data comes from a real cluster.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::{Value, json};

use soak_expr::{Condition, Scope};

const KINDS: [&str; 5] = ["SoakRun", "FailureInjection", "SoakSchedule", "SoakSearch", "SoakTemplate"];
/// Executes `script` with no more libraries than Argo CD offers, and fails unless the result equals `expected`.
const HARNESS: &str = r#"
    local function compare(path, found, expected)
      if type(found) ~= "table" or type(expected) ~= "table" then
        return assert(found == expected, path .. " is " .. tostring(found) .. " instead of " .. tostring(expected))
      end
      for _, keys in ipairs({found, expected}) do
        for key in pairs(keys) do compare(path .. "." .. key, found[key], expected[key]) end
      end
    end
    getmetatable("").__index = nil
    compare("result", setfenv(assert(loadstring(script)), {obj = obj, ipairs = ipairs})(), expected)
"#;

fn integration(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("integrations").join(path)
}

fn parse(yaml: &str) -> Value {
    serde_yaml_ng::from_str(yaml).unwrap()
}

/// Reads a file in the directory of a kind.
fn read(kind: &str, path: &str) -> Value {
    parse(&fs::read_to_string(integration(&format!("argocd/resource_customizations/soak.dev/{kind}/{path}"))).unwrap())
}

/// Returns a customization as users install it.
fn customization(type_: &str, kind: &str) -> Value {
    let patch = Command::new(integration("argocd/patch.sh")).output().unwrap().stdout;
    parse(str::from_utf8(&patch).unwrap())["data"][format!("resource.customizations.{type_}.soak.dev_{kind}")].take()
}

fn to_lua(value: &Value) -> String {
    let items: Vec<String> = match value {
        Value::Array(items) => items.iter().map(to_lua).collect(),
        Value::Object(fields) => fields.iter().map(|(name, it)| format!("[{name:?}] = {}", to_lua(it))).collect(),
        Value::Null => return "nil".into(),
        scalar => return scalar.to_string(),
    };
    format!("{{{}}}", items.join(", "))
}

fn assert_returns(script: &Value, object: &Value, expected: &Value, case: &Value) {
    let values = [script, object, expected].map(to_lua).join(", ");
    let program = format!("local script, obj, expected = {values}{HARNESS}");
    let output = Command::new("lua5.1").args(["-e", &program]).output().expect("`cargo xtask test unit` installs Lua");
    assert!(output.status.success(), "{case}: {}", String::from_utf8_lossy(&output.stderr));
}

/// Returns the cases of a kind's health check, each with its object.
fn health_cases(kind: &str) -> Vec<(Value, Value)> {
    let with_object = |case: &Value| (case.clone(), read(kind, case["inputPath"].as_str().unwrap()));
    read(kind, "health_test.yaml")["tests"].as_array().unwrap().iter().map(with_object).collect()
}

#[test]
fn argo_cd_health_matches_state() {
    for kind in KINDS {
        let script = customization("health", kind);
        for (case, object) in health_cases(kind) {
            assert_returns(&script, &object, &case["healthStatus"], &case);
        }
    }
}

#[test]
fn argo_cd_actions_match_state_and_change_only_their_fields() {
    for kind in KINDS.into_iter().filter(|kind| *kind != "SoakTemplate") {
        let actions = parse(customization("actions", kind).as_str().unwrap());
        let cases = read(kind, "actions/action_test.yaml");
        let object = |path: &Value| read(kind, &format!("actions/{}", path.as_str().unwrap()));
        for case in cases["discoveryTests"].as_array().unwrap() {
            let offered = case["result"].as_array().unwrap().iter();
            let expected = offered.map(|it| (it["name"].as_str().unwrap(), json!({"disabled": it["disabled"]})));
            assert_returns(&actions["discovery.lua"], &object(&case["inputPath"]), &expected.collect(), case);
        }
        for action in actions["definitions"].as_array().unwrap() {
            let case =
                cases["actionTests"].as_array().unwrap().iter().find(|it| it["action"] == action["name"]).unwrap();
            assert_returns(
                &action["action.lua"],
                &object(&case["inputPath"]),
                &object(&case["expectedOutputPath"]),
                case,
            );
        }
    }
}

/// Returns the name of the first expression that is true, in the order of Flux.
fn flux_health(expressions: &Value, object: &Value) -> &'static str {
    // A new object has no status, which CEL can't test for. Flux keeps waiting after the resulting error.
    if object["status"]["observedGeneration"] != object["metadata"]["generation"] {
        return "inProgress";
    }
    let scope = object.as_object().unwrap().iter().fold(Scope::new(), |scope, (name, it)| scope.with(name, it.clone()));
    let is_true = |source| Condition::parse(source, &scope.variable_names()).unwrap().evaluate(&scope).unwrap();
    let mut names = ["inProgress", "failed", "current"].into_iter();
    names.find(|name| expressions[name].as_str().is_some_and(is_true)).unwrap_or("inProgress")
}

#[test]
fn flux_health_agrees_with_argo_cd() {
    let files =
        ["flux/soak.yaml", "flux/search.yaml"].map(|path| parse(&fs::read_to_string(integration(path)).unwrap()));
    let checks: Vec<_> = files.iter().flat_map(|it| it["spec"]["healthCheckExprs"].as_array().unwrap()).collect();
    for kind in KINDS {
        let expressions = checks.iter().find(|it| it["kind"] == kind).unwrap();
        for (case, object) in health_cases(kind) {
            let expected = match (case["healthStatus"]["status"].as_str().unwrap(), kind) {
                ("Healthy", _) => "current",
                ("Degraded", _) => "failed",
                _ => "inProgress",
            };
            assert_eq!(flux_health(expressions, &object), expected, "{kind}: {case}");
        }
    }
}
