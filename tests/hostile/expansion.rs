//! Specs that make the operator repeat one long string many times.

use chrono::Utc;
use serde_json::{Value, json};

use crate::memory::bounded;
use soak_api::{
    SoakRun,
    names::{self, label},
    spec::soaktemplate::SoakTemplateSpec,
};
use soak_expr::{Condition, ExprError, Scope, Template, VariableNames, render_json};
use soak_net::{
    cluster::{kubeconfig, pod_summary::PodSummary},
    networks::Networks,
    request::Request,
};
use soak_plan::{
    Observations, Plan, Validation,
    patch::fields::{guard_operations, patched_fields, revert_operations},
    run::template,
};

/// Returns parameters that the API server accepts. The value of `long` has 240 KB.
fn parameters() -> Value {
    json!([{"name": "a", "value": "a".repeat(16_000)}, {"name": "long", "value": "${params.a}".repeat(15)}])
}

/// Returns an expression of 4 KB that takes much memory when it is parsed.
fn long_expression() -> String {
    format!("[{}1].size() < 0", "1+1,".repeat(990))
}

/// Returns copies of an object with different names.
fn named(count: usize, item: &Value) -> Value {
    let with_name = |number| {
        let mut item = item.clone();
        item["name"] = format!("n{number}").into();
        item
    };
    (0..count).map(with_name).collect()
}

fn run(parameters: &Value, steps: &Value) -> SoakRun {
    let run = json!({
        "metadata": {"name": "a", "namespace": "n", "uid": "u", "finalizers": [names::FINALIZER]},
        "spec": {"serviceAccountName": "soak", "cycles": 1, "parameters": parameters, "phases": [{"name": "p", "steps": steps}]},
    });
    serde_json::from_value(run).unwrap()
}

fn template(run_spec: Value) -> SoakTemplateSpec {
    // The first template also allocates the schema.
    template::validate(&SoakTemplateSpec { parameters: Vec::new(), run_spec: json!({}) }).unwrap();
    SoakTemplateSpec { parameters: Vec::new(), run_spec }
}

#[test]
fn keys_of_manifest_count_towards_its_size() {
    let scope = Scope::new().with("long", json!("a".repeat(250_000)));
    let manifest: Value = (0..400).map(|number| (format!("${{long}}{number}"), 0)).collect();
    assert!(bounded("keys of a manifest", || render_json(&manifest, &scope).is_err()));
}

#[test]
fn long_key_is_not_repeated_in_paths() {
    let nested = (0..60).fold(json!(0), |inner, _| json!([inner]));
    let manifest = json!({"apiVersion": "v1", "kind": "A", "metadata": {"name": "a"}, "a".repeat(1 << 20): nested});
    let run = run(&json!([]), &json!([{"name": "s", "apply": {"manifest": manifest}}]));
    bounded("long key of a manifest", || Plan::parse(&run.spec).map(drop)).unwrap();
}

#[test]
fn string_with_many_expressions_is_rejected() {
    for text in [format!("${{{}}}", long_expression()).repeat(100), "${1 + 1 + 1 + 1}".repeat(50_000)] {
        let parsed = bounded("string of expressions", || Template::parse(&text, &VariableNames::new(["a"])).map(drop));
        assert!(parsed.unwrap_err().to_string().contains("all expressions of a string"));
    }
}

#[test]
fn chain_of_parameters_is_not_parsed_at_once() {
    let expressions = format!("${{{}}}", long_expression()).repeat(2);
    let parameter =
        |number| json!({"name": format!("p{number}"), "value": format!("${{params.p{}}}{expressions}", number + 1)});
    let run = run(&(0..64).map(parameter).collect(), &json!([]));
    let error = bounded("chain of parameters", || Plan::parse(&run.spec).map(drop)).unwrap_err();
    assert_eq!(error.path, "spec.parameters");
}

/// The size limit of the regex crate applies only after it has expanded all classes.
#[test]
fn regular_expression_takes_little_memory() {
    for pattern in [r"\w".repeat(20_000), r"\W".repeat(512), r"\PL".repeat(341), "()".repeat(500) + "a{6500}"] {
        let scope = Scope::new().with("pattern", json!(pattern));
        let condition = Condition::parse("'a'.matches(pattern)", &scope.variable_names()).unwrap();
        assert!(bounded("regular expression", || condition.evaluate(&scope)).is_err());
    }
}

#[test]
fn parameters_in_names_of_template_are_limited() {
    let steps = vec![json!({"name": "${params.long}", "sleep": {"duration": "1s"}}); 32];
    let template = template(json!({"parameters": parameters(), "phases": named(8, &json!({"steps": steps}))}));
    let run = serde_json::from_value(json!({"serviceAccountName": "soak"})).unwrap();
    let resolved = bounded("parameters in names", || template::resolve(&template, &run, &[].into()).map(drop));
    assert!(resolved.unwrap_err().problem.contains("at most"));
}

/// The API server accepts any content in a template, and the operator checks it without a run.
#[test]
fn template_does_not_bypass_limits_of_schema() {
    let sleep = json!({"sleep": {"duration": "1s"}});
    let each = json!({"forEach": {"items": vec!["a"; 64]}, "sleep": {"duration": "1s"}});
    let monitor = json!({"podHealth": {}, "alerts": named(8, &json!({"when": long_expression()}))});
    for (attack, spec) in [
        ("long name", json!({"setup": [{"name": "a".repeat(1 << 20), "parallel": named(16, &sleep)}]})),
        ("many steps", json!({"phases": named(16, &json!({"steps": named(32, &each)}))})),
        ("many rules", json!({"failureRules": vec![json!({"when": long_expression(), "class": "Transient"}); 100]})),
        ("many monitors", json!({"monitors": named(3_000, &json!({"podHealth": {}}))})),
        ("long alerts", json!({"monitors": named(16, &monitor)})),
    ] {
        let template = template(spec);
        let error = bounded(&format!("template with {attack}"), || template::validate(&template)).unwrap_err();
        assert!(error.problem.contains("at most"), "{attack}: {error}");
    }
}

#[test]
fn long_names_of_objects_do_not_reach_status() {
    let manifest = json!({"apiVersion": "v1", "kind": "A", "metadata": {"name": "${params.long}".repeat(4)}});
    let run = run(&parameters(), &json!([{"name": "s", "apply": {"manifest": manifest, "deleteAfter": "Run"}}]));
    let observations = Observations { validation: Some(Validation::Accepted), ..Observations::default() };
    let status = soak_engine::decide(Plan::parse(&run.spec).as_ref(), &run, &observations, Utc::now()).status;
    assert_eq!(status.tracked_objects.len(), 0);
    assert!(status.current_section.unwrap().failure.unwrap().message.contains("at most"));
}

#[test]
fn long_names_are_not_repeated_in_journal() {
    let long = "a".repeat(500_000);
    let in_list = |value: u8| {
        let fields: Value = (0..200).map(|number| (number.to_string(), value)).collect();
        json!({"spec": [{"name": long, "fields": fields}]})
    };
    let nested = |value: u8| json!({&long: (0..100).fold(json!(value), |inner, _| json!({"a": inner}))});
    for (before, after) in [(in_list(0), in_list(1)), (nested(0), nested(1))] {
        assert!(bounded("paths of a patch fault", || patched_fields(&after, false, &before, &after).is_err()));
    }
}

#[test]
fn kubeconfig_is_not_expanded() {
    let aliases = format!("a: &a {{name: {}}}\nusers: [{}]", "a".repeat(100_000), "*a,".repeat(2_000));
    let nested = |levels: usize| {
        let keys = format!("{}[{}]{}", "{? ".repeat(levels), "!a!b c,".repeat(3_900), " : 1}".repeat(levels));
        format!("%TAG !a! tag:{}\n---\nx: {keys}\n", "x".repeat(1_000))
    };
    for text in [aliases, nested(8), nested(60), format!("users: [{}]", "{name: a},".repeat(25_000))] {
        let networks = Networks::default();
        let read = || futures::FutureExt::now_or_never(kubeconfig::read(text.as_bytes(), &networks));
        assert!(bounded("kubeconfig", read).unwrap().unwrap_err().to_string().contains("no YAML aliases"));
    }
}

/// A schedule parses the spec of its template before the API server has validated it.
#[test]
fn long_metric_is_not_repeated_for_each_phase() {
    let per = format!("steps.s.outputs.{}", "a".repeat(500_000));
    let check = json!({"name": "c", "metric": "phases.*", "per": per, "statistic": "Ratio", "max": 1});
    let phases = named(100, &json!({"steps": [{"name": "s", "sleep": {"duration": "1s"}}]}));
    let spec = json!({"serviceAccountName": "soak", "cycles": 1, "phases": phases, "criteria": {"checks": [check]}});
    let spec = serde_json::from_value(spec).unwrap();
    let error = bounded("long metric", || Plan::parse(&spec).map(drop)).unwrap_err();
    assert_eq!(error.path, "spec.criteria.checks[0].per");
}

/// The interpreter copies operands into errors and optional values, and keeps the copies while it evaluates nested expressions.
#[test]
fn nested_expressions_do_not_keep_copies_of_large_value() {
    let scope = Scope::new().with("r", json!({"a": vec!["abcdefgh"; 30_000]})).with("s", json!("\x7f".repeat(1 << 20)));
    for form in [
        "duration(s) == duration('1s') || (#)",
        "r.a - r.a == 1 || (#)",
        "1 < r || (#)",
        "r[r] || (#)",
        "r in r || (#)",
        "r.?a == dyn(#)",
        "optional.of(1).optFlatMap(v, r) == dyn(#)",
        "r.?a[dyn(#)].hasValue()",
    ] {
        let source = (0..9).fold("true".to_owned(), |inner, _| form.replace('#', &inner));
        let condition = Condition::parse(&source, &scope.variable_names()).unwrap();
        let result = bounded(form, || condition.evaluate(&scope));
        assert!(matches!(result, Err(ExprError::TooCostly { .. })), "{form}: {result:?}");
    }
}

#[test]
fn loops_do_not_copy_large_values_for_free() {
    let scope = Scope::new().with("p", json!([{"k".repeat(250_000): 1}, {"a": 1}]));
    let evaluate = |source: &str| Condition::parse(source, &scope.variable_names()).unwrap().evaluate(&scope);
    for source in [
        "[optional.of({'c': lists.range(6000)})].all(o, lists.range(100).all(i, dyn(o).c == 1 || true))",
        "[optional.of({'c': lists.range(6000)})].all(o, lists.range(100).all(i, o.c == 1 || true))",
        "[{'m': optional.of([lists.range(6000)])}].all(o, lists.range(100).all(i, o.m[0] == 1 || true))",
        "[{'protobuf': optional.of({'c': lists.range(6000)})}].all(google, lists.range(100).all(i, google.protobuf.c != 1))",
        "lists.range(1000).all(i, p[0] != p[1])",
    ] {
        assert!(matches!(evaluate(source), Err(ExprError::TooCostly { .. })), "{source}");
    }
    let error = evaluate("p[0.5] == 1").unwrap_err().to_string();
    assert!(error.contains("must be an integer"), "{error}");
    assert_eq!(evaluate("p[1.0].a == 1"), Ok(true));
}

#[test]
fn loop_ends_when_budget_is_used_up() {
    let scope = Scope::new().with("o", json!({"c": vec![1; 6_000]}));
    for form in ["filter(i, #) == []", "exists_one(i, #)", "map(i, #, i) == []"] {
        let source = format!("lists.range(10000).{}", form.replace('#', "(o.?c.hasValue() || true) && false"));
        let condition = Condition::parse(&source, &scope.variable_names()).unwrap();
        let allocations = allocation_counter::measure(|| assert!(condition.evaluate(&scope).is_err()));
        assert!(allocations.count_total < 5_000_000, "{form}: {allocations:?}");
    }
}

#[test]
fn expressions_of_manifest_share_one_budget() {
    let scope = Scope::new().with("list", json!((0..500).collect::<Vec<_>>()));
    let slow = "${list.all(a, list == list)}";
    assert!(render_json(&json!([slow, slow]), &scope).is_ok());
    for manifest in [json!(vec![slow; 100]), json!(slow.repeat(100))] {
        assert!(render_json(&manifest, &scope).unwrap_err().to_string().contains("all expressions of a manifest"));
    }
}

/// With the feature `raw_value`, which any dependency can enable, the string would be parsed without a limit for its memory.
#[test]
fn private_key_of_json_parser_has_no_effect() {
    let document = json!({"$serde_json::private::RawValue": format!("[{}0]", r#"{"":0},"#.repeat(100_000))});
    let parsed: Value = bounded("JSON in a string", || soak_api::limits::parse(document.to_string()).unwrap());
    assert_eq!(parsed, document);
}

#[test]
fn summary_of_pod_ignores_managed_fields_and_unknown_conditions() {
    let metadata = json!({
        "name": "p", "namespace": "n", "uid": "p", "managedFields": [{"time": "9999-12-31T23:59:59Z"}],
        "labels": {label::RUN_UID: "u"}, "annotations": {label::RUN: "r", label::CREATED_BY: "u"},
    });
    let pod = json!({"metadata": metadata, "status": {"conditions": vec![json!({}); 8_000]}}).to_string();
    let mut summary = None;
    let kept =
        allocation_counter::measure(|| summary = PodSummary::from_pod(serde_json::from_str(&pod).unwrap(), true));
    assert!(summary.is_some() && kept.bytes_current < 4_096, "{kept:?}");
}

#[test]
fn deep_patch_fault_takes_little_memory_and_time() {
    let nested = |value: u8| (0..60).fold(json!(value), |inner, _| json!({"a": inner}));
    let patch = json!([{"op": "remove", "path": "/a".repeat(60) + &"/".repeat(100_000)}]);
    assert!(bounded("long path of a patch", || patched_fields(&patch, true, &nested(0), &nested(0)).is_err()));

    let [before, after, now] = [0, 1, 2].map(|value| json!({"list": [{"key": "k", "a": nested(value)}]}));
    let fields = patched_fields(&json!({"list": []}), false, &before, &after).unwrap();
    assert!(bounded("revert of a deep field", || revert_operations(&fields, &now).is_empty()));
}

/// A monitor keeps an error for each subject, and the operator caches the errors of specs.
#[test]
fn errors_do_not_quote_long_values() {
    let long = "a".repeat(500_000);
    let scope = Scope::new().with("long", json!(long)).with("map", json!({}));
    for text in ["${duration(long)}", "${timestamp(long)}", "${int(long)}", "${map[long]}"] {
        assert!(render_json(&json!(text), &scope).unwrap_err().to_string().len() < 2_048, "{text}");
    }
    assert!(Request::new(&format!("{long}://x"), None, [], None, None).is_err_and(|error| error.len() < 2_048));
    let manifest = json!({"apiVersion": "v1", "kind": "A", "metadata": {"name": "a"}, long: "${x}"});
    let run = run(&json!([]), &json!([{"name": "s", "apply": {"manifest": manifest}}]));
    assert!(Plan::parse(&run.spec).unwrap_err().to_string().len() < 8_192);
}

#[test]
fn items_are_counted_before_they_are_rendered() {
    let step = json!({"name": "s", "forEach": {"items": vec!["${params.a}"; 2_000]}, "sleep": {"duration": "1s"}});
    let run = run(&parameters(), &json!([step]));
    assert!(bounded("items of forEach", || Plan::parse(&run.spec).is_err()));
}

#[test]
fn patch_fault_does_not_repeat_long_values_of_server() {
    let long = "a".repeat(1 << 20);
    let object = json!({"list": [{"name": long}]});
    let patch = (0..100).map(|number| json!({"op": "remove", "path": format!("/list/0/{number}")})).collect();
    assert!(bounded("absent fields of a patch", || patched_fields(&patch, true, &object, &object).is_err()));

    let nested = |leaf: Value| (0..60).fold(leaf, |inner, _| json!({"a": inner}));
    let fields = patched_fields(&json!({"a": 1}), false, &json!({}), &nested(json!({"b": 1}))).unwrap();
    let now = nested(json!({"b": 1, "c": long}));
    assert!(!bounded("revert of a nested value", || revert_operations(&fields, &now).is_empty()));

    let with = |value: u8| json!({"name=x": (0..100).map(|number| (number.to_string(), value)).collect::<Value>()});
    let (fields, mut now) = (patched_fields(&with(1), false, &with(0), &with(1)).unwrap(), with(1));
    now["name=x"]["name"] = long.into();
    assert!(
        bounded("guards of a revert", || guard_operations(&fields, &revert_operations(&fields, &now), &now).is_some())
    );
}

#[test]
fn revert_does_not_copy_value_for_each_path_that_leads_to_it() {
    let maps =
        |leaf: Value| json!({"a": (0..6).fold(leaf, |inner, _| json!({"0": {"k": inner}, "name=x": {"k": inner}}))});
    let fields = patched_fields(&json!({"a": 1}), false, &maps(json!([])), &maps(json!([1]))).unwrap();
    let now = json!({"a": (0..6).fold(json!([1, "a".repeat(1 << 20)]), |inner, _| json!([{"name": "x", "k": inner}]))});
    assert_eq!(bounded("paths to one value", || revert_operations(&fields, &now).len()), 1);
}

/// Each operation renames the list item, so that the path of the next one leads to it as well.
#[test]
fn revert_does_not_test_one_long_value_for_each_operation() {
    let renames = (0..500).map(|number| (format!("name=q{number:03}"), json!({"name": format!("q{:03}", number + 1)})));
    let (before, after) = (json!({"l": renames.collect::<Value>()}), json!({"l": {"name=q000": {"name": "q000"}}}));
    let fields = patched_fields(&json!({"l": 1}), false, &before, &after).unwrap();
    let now = json!({"l": [{"name": "q000", "x": "a".repeat(1 << 20)}]});
    let operations = revert_operations(&fields, &now);
    assert_eq!(operations.len(), 500);
    assert!(bounded("tests of one value", || guard_operations(&fields, &operations, &now).is_none()));
}
