use super::{
    super::{MAX_OUTPUT_BYTES, Template, check_json, render_json},
    *,
};

fn render(text: &str) -> Result<String, ExprError> {
    Template::parse(text, &variable_names())?.render(&scope())
}

#[test]
fn template_renders_values() {
    for (text, expected) in [
        ("plain", "plain"),
        ("", ""),
        ("--image=${params.image}!", "--image=registry.example/soak:1!"),
        ("${cycle.number}${cycle.number}", "77"),
        ("${steps.load.outputs.p95}", "87.5"),
        ("${cycle.number > 3}", "true"),
        ("${object.metadata.labels}", "{\"app\":\"backup\"}"),
        ("${[1, 'a']}", "[1,\"a\"]"),
        ("${ {\"a\": 1}[\"a\"] }", "1"),
        ("${'}'}${\"${\"}", "}${"),
        ("$${HOME} $$ $HOME ${(1)}", "${HOME} $$ $HOME 1"),
        ("$$${1}", "$${1}"),
        ("costs 5$", "costs 5$"),
        ("ä${'ö'}ü", "äöü"),
        ("${duration('90s')}", "90s"),
    ] {
        assert_eq!(render(text), Ok(expected.to_owned()), "{text}");
    }
}

#[test]
fn script_arguments_are_not_replaced() {
    for (text, expected) in [
        (r#"[ "${1}" -le "${10}" ]"#, r#"[ "${1}" -le "${10}" ]"#),
        ("echo ${0} $${1} ${cycle.number} ${1 + 1}", "echo ${0} ${1} 7 2"),
        ("shard-${3}", "shard-3"),
    ] {
        assert_eq!(render(text), Ok(expected.to_owned()), "{text}");
    }
    assert_eq!(render_json(&json!({"replicas": "${3}"}), &scope()), Ok(json!({"replicas": 3})));
}

#[test]
fn template_error_names_cause_and_fix() {
    for (text, parts) in [
        ("a ${params.image", &["(column 3)", "no closing", "$${"][..]),
        ("${}", &["the expression is empty"]),
        ("${object.spec.nothing}", &["null", "check for null first"]),
        ("${HOME}/bin", &["unknown variable `HOME`", "write $${HOME}"]),
        ("${HOME:-/root}/bin", &["write $${HOME:-/root}"]),
        ("${parms.image}", &["did you mean params?"]),
        ("${params.imge}", &["`params` has no key `imge`", "did you mean image?"]),
        ("${1 + 'a'}", &["`+` does not take"]),
    ] {
        let error = render(text).map_or_else(|error| error.to_string(), |text| format!("no error, but {text}"));
        for part in parts {
            assert!(error.contains(part), "{text}: {error}");
        }
    }
}

#[test]
fn json_tree_renders_values_with_types() {
    for (value, expected, why) in [
        (json!({ "n": "${cycle.number}" }), json!({ "n": 7 }), "a single expression keeps its type"),
        (json!({ "n": " ${cycle.number}" }), json!({ "n": " 7" }), "other text turns the value into a string"),
        (json!({ "l": "${object.metadata.labels}" }), json!({ "l": { "app": "backup" } }), "object value"),
        (json!({ "x": "${object.spec.nothing}" }), json!({ "x": null }), "null value"),
        (
            json!({ "run-${cycle.number}": [1, true, null, "${'a'}"] }),
            json!({ "run-7": [1, true, null, "a"] }),
            "expression in a key",
        ),
        (json!("${int(params.count)}"), json!(3), "the whole value is a string"),
        (json!({ "a": "$${x}" }), json!({ "a": "${x}" }), "escaped expression"),
    ] {
        assert_eq!(render_json(&value, &scope()), Ok(expected), "{value}: {why}");
    }
    let error = render_json(&json!({ "${'a'}": 1, "a": 2 }), &scope()).unwrap_err();
    assert!(error.to_string().contains("two keys"), "equal keys: {error}");
}

#[test]
fn invalid_template_in_json_is_reported_with_path() {
    for (value, path, why) in [
        (
            json!({ "spec": { "containers": [{ "args": ["a", "${nope}"] }] } }),
            "spec.containers[0].args[1]",
            "object and list",
        ),
        (json!({ "labels": { "a/b": "${nope}" } }), "labels[\"a/b\"]", "key with a slash"),
        (json!({ "": { "a_b": { "c-d": "${nope}" } } }), "[\"\"].a_b.c-d", "keys with an underscore and a dash"),
        (json!({ "x-${nope}": 1 }), "[\"x-${nope}\"]", "invalid key"),
        (json!("${nope}"), "", "the whole value is a string"),
        (json!(["${nope}"]), "[0]", "the whole value is a list"),
    ] {
        let (found, error) = check_json(&value, &variable_names()).unwrap_err();
        assert_eq!(found, path, "{value}: {why}");
        assert!(matches!(error, ExprError::UnknownVariable { .. }), "{value}: {error}");
    }
    assert_eq!(check_json(&json!({ "a": ["${params.image}", 1, null, "$${x}"] }), &variable_names()), Ok(()));
}

#[test]
fn template_lists_references() {
    let template = Template::parse("${params.a} and ${steps.b.outputs.x + params[\"c\"]}", &variable_names()).unwrap();
    let found: Vec<_> = template.references().map(|it| (it.variable, it.field)).collect();
    assert_eq!(found, [("params", Some("a")), ("params", Some("c")), ("steps", Some("b"))]);
}

#[test]
fn rendered_output_size_is_limited() {
    let full = "x".repeat(MAX_OUTPUT_BYTES);
    let half = &full[..MAX_OUTPUT_BYTES / 2];
    let scope = Scope::new().with("half", json!(half));
    for (text, fits) in [
        (full.clone(), true),
        (format!("{full}y"), false),
        ("${half}${half}".to_owned(), true),
        ("${half}y${half}".to_owned(), false),
    ] {
        let rendered = Template::parse(&text, &scope.variable_names()).unwrap().render(&scope);
        match rendered {
            Ok(rendered) => assert!(fits && rendered == full),
            Err(error) => assert!(!fits && matches!(error, ExprError::TooLarge { .. }), "{error}"),
        }
    }
    let tree = json!({ "a": half, "b": ["${half}"] });
    assert_eq!(render_json(&tree, &scope), Ok(json!({ "a": half, "b": [half] })));
    let error = render_json(&json!([tree, "${1}"]), &scope).unwrap_err();
    assert!(matches!(error, ExprError::TooLarge { .. }), "all strings of a tree together: {error}");
}
