//! A test writes only what it can read back, and never touches the items of others.

use super::*;
use crate::openapi::{Document, Limits, reduce};
use soak_api::spec::test::Method;

fn creating(properties: &Value) -> Value {
    let schema =
        json!({"required": properties.as_object().unwrap().keys().collect::<Vec<_>>(), "properties": properties});
    json!({"requestBody": {"content": {"application/json": {"schema": schema}}}})
}

fn item(kind: &str) -> Value {
    json!({"get": {}, "delete": {}, "patch": {}, "parameters": [{"name": "x", "in": "path", "required": true, "schema": {"type": kind}}]})
}

fn api() -> Value {
    let (text, mut key, mut row) = (json!({"type": "string"}), item("string"), item("integer"));
    let named = creating(&json!({"name": text}));
    (key["put"], row["put"]) = (named.clone(), named.clone());
    key.as_object_mut().unwrap().remove("delete");
    let order = json!({"data": {"required": ["note", "kind", "ownerId"], "properties": {"note": text, "kind": {"type": "string", "enum": ["a"]}, "ownerId": text}}});
    json!({"openapi": "3.1.0", "paths": {
        "/orders": {"get": {}, "post": creating(&order)}, "/orders/{x}": item("integer"),
        "/keys/{x}": key, "/rows/{x}": row,
        "/transfers": {"post": named},
        "/hooks": {"post": named}, "/hooks/{x}": item("integer"),
        "/codes": {"post": creating(&json!({"code": {"type": "string", "maxLength": 3}}))}, "/codes/{x}": item("integer"),
    }})
}

fn all_methods() -> TestOptions {
    TestOptions {
        methods: vec![Method::Get, Method::Post, Method::Put, Method::Patch, Method::Delete],
        ..TestOptions::default()
    }
}

fn generate_from(document: &str, options: &TestOptions) -> (Value, String) {
    let description = Document::parse(document.as_bytes(), Limits::PLUGIN).ok();
    let (run, hints) = generate(&Workload { description, ..shop() }, options);
    (run["spec"]["loads"][0]["http"].clone(), hints)
}

fn methods(http: &Value) -> Vec<&str> {
    http["requests"].as_array().unwrap().iter().filter_map(|request| request["method"].as_str()).collect()
}

#[test]
fn only_writes_with_read_and_free_string_are_sent() {
    let (http, hints) = generate_from(&api().to_string(), &all_methods());
    let [order, key] = &http["writes"]["requests"].as_array().unwrap()[..] else { panic!("{http}") };
    let paths = |write: &Value| json!([write["url"], write["readPath"], write["listPath"], write["delete"]]);
    assert_eq!(paths(order), json!(["http://web:81/orders", "/orders/{id}", "/orders", null]));
    assert_eq!(paths(key), json!(["http://web:81/keys/{token}", "/keys/{id}", null, false]));
    let body: Value = serde_json::from_str(order["body"].as_str().unwrap()).unwrap();
    assert_eq!((body, methods(&http)), (json!({"data": {"note": "{token}", "kind": "a", "ownerId": "soak"}}), vec![]));
    for reason in [
        "POST /hooks, because the service might call other hosts",
        "POST /transfers",
        "PUT /rows/{x}",
        "only the items that it has created",
    ] {
        assert!(hints.contains(reason), "{hints}");
    }
}

#[test]
fn named_write_is_sent_without_read_but_named_deletion_is_not() {
    let options = TestOptions {
        include: list("POST /transfers,POST /hooks,DELETE /orders/{x},PATCH /orders/{x}"),
        ..all_methods()
    };
    let (http, _) = generate_from(&api().to_string(), &options);
    assert_eq!((methods(&http), &http["writes"]["requests"][0]["name"]), (vec!["POST"], &json!("post-hooks")));
}

#[test]
fn reduced_document_has_same_writes() {
    let (mut document, options) =
        (api(), TestOptions { methods: vec![Method::Post, Method::Put], ..TestOptions::default() });
    document["info"] = "x".repeat(1_000_000).into();
    let (text, reduced) =
        reduce(&Document::parse(document.to_string().as_bytes(), Limits::PLUGIN).unwrap(), &options).unwrap();
    assert_eq!(generate_from(&text, &reduced).0["writes"], generate_from(&document.to_string(), &options).0["writes"]);
}

fn writing(write: &str, body: &str) -> TestOptions {
    TestOptions { write: Some(write.into()), body: Some(body.into()), ..TestOptions::default() }
}

#[test]
fn plan_says_how_many_items_remain() {
    let Soak { plan, .. } = Soak::new(&shop(), &writing("post /items/", r#"{"name": "{token}"}"#), &test()).unwrap();
    let actions = plan.actions.join("\n");
    assert!(
        actions.contains("and reads them back: POST /items/\ndeletes the items of POST /items/, if the service"),
        "{actions}"
    );
    assert_ne!(plan.digest, Soak::new(&shop(), &writing("POST /users", "{token}"), &test()).unwrap().plan.digest);
}

#[test]
fn write_that_could_harm_other_items_or_has_slip_is_refused() {
    for (write, body, fix) in [
        ("DELETE /items/1", "", "must have POST or PUT"),
        ("PUT /items/1", "{token}", "must end in /{token}"),
        ("PUT /items/{token}", "{}", "--body: must contain {token}"),
        ("/items", "{token}", "must be a method and a path"),
        ("POST /shops/{id}/items", "{token}", "must have no placeholder"),
        ("POST /items", r#"{name: "{token}"}"#, "--body: must be JSON"),
    ] {
        let refusal = refusal(&shop(), &writing(write, body));
        assert!(refusal.contains(fix), "{refusal}");
    }
}
