//! Loads from descriptions.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{Document, Limits, reduce};
use crate::{
    Setting, Soak, TestOptions, Workload,
    tests::{generate, list, manifest, refusal, shop, values},
};
use soak_api::spec::test::{Method, parse_key};

fn described(text: &[u8]) -> Workload {
    Workload { description: Some(Document::parse(text, Limits::PLUGIN).unwrap()), ..shop() }
}

/// Returns the field `http` of the load, and the hints.
fn load(document: &Value, options: &TestOptions) -> (Value, String) {
    let (run, hints) = generate(&described(document.to_string().as_bytes()), options);
    (run["spec"]["loads"][0]["http"].clone(), hints)
}

fn urls(http: &Value) -> Vec<&str> {
    let requests = http["requests"].as_array().unwrap().iter();
    requests.map(|request| request["url"].as_str().unwrap().trim_start_matches("http://web:81")).collect()
}

fn with_paths(paths: Value) -> Value {
    let mut document = json!({"openapi": "3.1.0"});
    document["paths"] = paths;
    document
}

fn get(parameters: Value) -> Value {
    let mut operation = json!({"get": {}});
    operation["get"]["parameters"] = parameters;
    operation
}

#[test]
fn parameters_come_from_examples_defaults_and_enums_and_are_invented_last() {
    let required =
        |name: &str, place: &str, schema: Value| json!({"name": name, "in": place, "required": true, "schema": schema});
    let mut document = with_paths(json!({
        "/a/{id}": get(json!([required("id", "path", json!({"type": "integer", "exclusiveMinimum": 9, "maximum": 20}))])),
        "/b/{color}": get(json!([required("color", "path", json!({"allOf": [{"$ref": "#/components/schemas/Color"}]}))])),
        "/c": get(json!([
            {"name": "limit", "in": "query", "schema": {"anyOf": [{"type": "integer"}, {"type": "null"}], "default": 10}},
            {"name": "q", "in": "query", "examples": {"one": {"value": "a b&c"}}, "schema": {"default": "x"}},
            {"name": "unset", "in": "query", "schema": {"type": "string"}},
        ])),
        "/d/{id}": {"parameters": [required("id", "path", json!({"type": ["string", "null"], "format": "uuid"}))], "head": {}},
    }));
    document["components"] = json!({"schemas": {"Color": {"type": "string", "enum": ["red", "no"]}}});
    document["servers"] =
        json!([{"url": "https://elsewhere.example/{base}/", "variables": {"base": {"default": "v1"}}}]);
    let (http, _) = load(&document, &TestOptions::default());
    assert_eq!(urls(&http), ["/v1/b/$(choice1)", "/v1/c?limit=10&q=a%20b%26c", "/v1/a/$(number2)", "/v1/d/$(uuid)"]);
    let variables = json!([
        {"name": "choice1", "values": ["red", "no"]}, {"name": "number2", "random": {"min": 10, "max": 20}}, {"name": "uuid", "uuid": true},
    ]);
    assert_eq!(http["variables"], variables);
    assert_eq!(
        http["requests"][3],
        json!({"name": "head-d-id", "method": "HEAD", "url": "http://web:81/v1/d/$(uuid)", "allowClientErrors": true})
    );
}

#[test]
fn version_2_in_yaml_is_read_as_users_save_it() {
    let text = "swagger: 2.0\nbasePath: /api\nparameters:\n  size: &size {name: size, in: query, type: integer, default: 5}\npaths:\n  /items:\n    get:\n      \
                parameters: [{$ref: '#/parameters/size'}, {name: land, in: query, required: true, type: string, enum: [no]}]\n      \
                responses: {200: {description: ok}}\n  /more:\n    get: {parameters: [*size]}\n";
    for saved in [text.to_owned(), format!("\u{feff}{}", text.replace('\n', "\r\n"))] {
        let (run, _) = generate(&described(saved.as_bytes()), &TestOptions::default());
        assert_eq!(urls(&run["spec"]["loads"][0]["http"]), ["/api/items?land=no&size=5", "/api/more?size=5"]);
    }
}

#[test]
fn each_operation_is_sent_or_listed_with_its_reason() {
    let mut paths = json!({
        "/events": {"get": {"responses": {"200": {"content": {"text/event-stream": {}}}}}},
        "/far": get(json!([{"$ref": "http://192.0.2.1/other.json#/a"}])),
        "/key": get(json!([{"name": "X-Key", "in": "header", "required": true}])),
        "/lost": get(json!([{"$ref": "#/nothing"}])),
        "/orders": {"post": {}, "delete": {}},
    });
    (0..40).for_each(|number| paths[format!("/page-{number:02}")] = get(json!([])));
    let document = with_paths(paths);
    let (http, hints) = load(&document, &TestOptions::default());
    assert_eq!(urls(&http).len(), 32);
    for expected in [
        "GET /events, because the response is a stream",
        "GET /far, because a reference leads to another document",
        "GET /key, because the header X-Key has no example",
        "GET /lost, because the document lacks #/nothing",
        "POST /orders, DELETE /orders, because --methods",
        "and 5 more, because a load has at most 32 requests",
    ] {
        assert!(hints.contains(expected), "{expected}: {hints}");
    }
    let manifest = manifest(&described(document.to_string().as_bytes()), &TestOptions::default());
    assert!(
        manifest.contains("#   GET /page-39\n") && manifest.contains("some operations of the API (14,"),
        "{manifest}"
    );
}

#[test]
fn credentials_are_references_and_bodies_have_required_fields() {
    let node = json!({
        "type": "object", "required": ["name", "children", "count"],
        "properties": {"name": {"example": "$(n)"}, "count": {"type": "integer"}, "note": {"type": "string"}, "children": {"type": "array", "items": {"$ref": "#/node"}}},
    });
    let body = json!({"required": true, "content": {"application/json": {"schema": {"$ref": "#/node"}}}});
    let mut document = with_paths(
        json!({"/nodes": {"post": {"requestBody": body, "parameters": [{"name": "x-key", "in": "header", "required": true}]}}}),
    );
    document["node"] = node;
    let options = TestOptions {
        methods: vec![Method::Post],
        include: list("POST /nodes"),
        token_from: parse_key("login/token").ok(),
        headers_from: vec!["X-Key=login/key".parse().unwrap()],
        faults: list("all"),
        ..TestOptions::default()
    };
    let (http, hints) = load(&document, &options);
    assert_eq!(http["auth"], json!({"bearerToken": {"secretKeyRef": {"name": "login", "key": "token"}}}));
    assert_eq!(
        http["headers"],
        json!([{"name": "X-Key", "valueFrom": {"secretKeyRef": {"name": "login", "key": "key"}}}])
    );
    let text = http["requests"][0]["body"].as_str().unwrap();
    let body: Value = serde_json::from_str(text).unwrap();
    assert!(
        !text.contains('$') && body["name"] == "$(n)" && body["count"] == 1 && body.get("note").is_none(),
        "{text}"
    );
    assert!(hints.contains("burst, abort (because the load has no request with GET or HEAD)"), "{hints}");
}

#[test]
fn text_of_document_stays_text() {
    let hostile = "${run.name} $(n)\nkind: Secret\r\u{85}\u{2028}\u{7f}{{ 1 }}";
    let mut paths = json!({"/a": get(json!([
        {"name": hostile, "in": "query", "required": true, "example": hostile},
        {"name": "b", "in": "query", "schema": {"enum": [hostile, "x"]}},
        {"name": "X-A", "in": "header", "required": true, "example": "${run.name}"},
    ]))});
    paths["/$(n)\nkind: Secret"] = json!({"get": {}});
    paths[hostile] = json!({"post": {}, "put": {}, "patch": {}, "delete": {}});
    let (http, hints) = load(&with_paths(paths), &TestOptions::default());
    let [first, second] = urls(&http)[..] else { panic!("{http}") };
    assert_eq!(first, "/%24(n)%0Akind:%20Secret");
    assert!(second.matches('$').count() == 1 && !second.contains(['\n', ' ', '{']), "{second}");
    assert_eq!(http["variables"][0]["values"][0], hostile.replace("${", "$${"));
    assert_eq!(http["requests"][1]["headers"][0]["value"], "$${run.name}");
    assert!(!hints.contains("\nkind") && !hints.contains('\r'), "{hints}");
}

#[test]
fn bad_document_gets_clear_error() {
    let nested = |depth: usize| format!(r#"{{"openapi": "3.0.0", "a": {}{}}}"#, "[".repeat(depth), "]".repeat(depth));
    let aliases = (1..30)
        .map(|level| format!("a{level}: &a{level} [*a{0}, *a{0}, *a{0}]\n", level - 1))
        .collect::<Vec<_>>()
        .concat();
    for (text, expected) in [
        (String::new(), "no field openapi"),
        ("<html>Log in</html>".into(), "no field openapi"),
        (r#"{"openapi": "3.0.0", "paths": "#.into(), "no valid JSON"),
        ("openapi: 3.0.0\npaths: [\n".into(), "no valid YAML"),
        ("openapi: 4.0.0".into(), "must be 2.0, 3.0, 3.1 or 3.2, but is 4.0.0"),
        ("openapi: 3.0.0\na: {$ref: '#/b'}\nb: {$ref: '#/a'}".into(), "the reference #/b starts a cycle"),
        (nested(110), "at most 100 levels"),
        (nested(100_000), "at most 100 levels"),
        (format!("openapi: 3.0.0\na: {}", "[".repeat(100_000)), "at most 100 levels"),
        (format!("openapi: 3.0.0\na0: &a0 [x]\n{aliases}"), "no valid YAML"),
        (" ".repeat(33 << 20), "at most 32 MiB"),
    ] {
        let error = Document::parse(text.as_bytes(), Limits::PLUGIN).unwrap_err();
        assert!(error.contains(expected), "{expected}: {error}");
    }
    let error = refusal(&described(b"openapi: 3.0.0\npaths: {/a: {post: {}}}"), &TestOptions::default());
    assert_eq!(error, "--openapi: no operation can be sent: --methods doesn't name the method");
}

#[test]
fn paths_can_be_repeated_and_vary() {
    let paths = ["/items/{n}", "items/{n}?session={uuid}", "/graph?query={me}"].map(String::from).into();
    let (run, _) = generate(&shop(), &TestOptions { paths, ..TestOptions::default() });
    let http = &run["spec"]["loads"][0]["http"];
    assert_eq!(urls(http), ["/items/$(n)", "/items/$(n)?session=$(uuid)", "/graph?query={me}"]);
    assert_eq!(http["variables"], json!([{"name": "n", "counter": 1}, {"name": "uuid", "uuid": true}]));
    assert!(http["requests"][0]["allowClientErrors"] == true && http["requests"][2].get("allowClientErrors").is_none());
}

#[test]
fn operations_that_end_session_or_process_are_listed_and_not_sent() {
    let stop = json!({"get": {"summary": "Stops the process"}});
    let document = with_paths(json!({"/items": {"get": {}}, "/logout": {"get": {}}, "/bye": stop}));
    let (http, hints) = load(&document, &TestOptions::default());
    assert_eq!(urls(&http), ["/items"]);
    assert!(hints.contains("leaves out GET /logout, because it seems to end the session"), "{hints}");
    assert!(hints.contains("leaves out GET /bye, because it seems to end the process"), "{hints}");
    let (http, _) = load(&document, &TestOptions { paths: vec!["/logout".into()], ..TestOptions::default() });
    assert_eq!(urls(&http), ["/logout", "/items"]);
}

#[test]
fn large_api_is_covered_evenly_and_administration_comes_last() {
    for has_tags in [true, false] {
        let mut paths = json!({});
        for (group, count) in [("admin", 40), ("orders", 40), ("recipes", 1), ("users", 40)] {
            let tags: Vec<&str> = has_tags.then_some(group).into_iter().collect();
            (0..count).for_each(|number| paths[format!("/api/v1/{group}/p{number}")] = json!({"get": {"tags": tags}}));
        }
        let (http, hints) = load(&with_paths(paths), &TestOptions::default());
        let count = |group: &str| urls(&http).iter().filter(|url| url.contains(group)).count();
        assert_eq!(["admin", "orders", "recipes", "users"].map(count), [1, 15, 1, 15]);
        assert!(hints.contains("and 86 more, because a load has at most 32 requests"), "{hints}");
    }
}

#[test]
fn options_select_operations_and_complete_their_urls() {
    let tagged = |tag: &str| json!({"get": {"tags": [tag]}});
    let mut document = with_paths(json!({
        "/a": tagged("Read only"), "/a/b": tagged("b"), "/ab": tagged("b"), "/{realm}/users": tagged("users"),
    }));
    document["servers"] = json!([{"url": "/v1"}]);
    let realm = TestOptions { parameters: values("realm=a b"), ..TestOptions::default() };
    let sent = |options: TestOptions| urls(&load(&document, &options).0).join(" ");
    assert_eq!(sent(TestOptions { include: list("/a"), ..TestOptions::default() }), "/v1/a /v1/a/b");
    assert_eq!(sent(TestOptions { include: list("read only,GET /v1/ab"), ..TestOptions::default() }), "/v1/a /v1/ab");
    assert_eq!(sent(TestOptions { exclude: list("b,get /a"), ..realm.clone() }), "/v1/a%20b/users");
    assert_eq!(sent(TestOptions { exclude: list("get-a-b,/*/users"), ..TestOptions::default() }), "/v1/a /v1/ab");
    assert_eq!(
        sent(TestOptions { include: list("users"), base_path: Some("auth/".into()), ..realm }),
        "/auth/a%20b/users"
    );
    let error = |options: TestOptions| refusal(&described(document.to_string().as_bytes()), &options);
    assert!(
        error(TestOptions { include: list("user"), ..TestOptions::default() })
            .ends_with("the tags are Read only, b, users")
    );
    assert!(
        error(TestOptions { exclude: list("/c"), ..TestOptions::default() })
            .starts_with("--exclude: no operation matches /c")
    );
    assert!(
        error(TestOptions { exclude: list("c"), ..TestOptions::default() })
            .starts_with("--exclude: no operation has the tag c")
    );
    assert!(error(TestOptions { parameters: values("id=1"), ..TestOptions::default() }).starts_with("--parameter: "));
}

#[test]
fn streams_are_left_out_whatever_their_type_but_resources_with_such_names_are_not() {
    let with = |field: &str, text: &str| json!({"get": {field: text}});
    let document = with_paths(json!({
        "/watch/pods": {"get": {}},
        "/a": with("operationId", "watchPods"),
        "/b": with("description", "Stream real-time events from the server."),
        "/c": {"get": {"responses": {"200": {"description": "A successful response.(streaming responses)"}}}},
        "/d": get(json!([{"name": "stream", "in": "query", "schema": {"default": true}}])),
        "/logs": get(json!([{"name": "follow", "in": "query", "schema": {"default": false}}])),
        "/flows": with("summary", "Returns a stream of authentication flows"),
        "/subscription": {"get": {"responses": {"200": {"description": "WatchInfo"}}}},
        "/streams": with("summary", "List streams"),
        "/watchers": with("summary", "List the users who watch a repository"),
    }));
    assert_eq!(
        urls(&load(&document, &TestOptions::default()).0),
        ["/flows", "/logs?follow=false", "/streams", "/subscription", "/watchers"]
    );
}

#[test]
fn version_3_2_with_repeated_key_and_reserved_headers_is_read() {
    let text = "openapi: 3.2.0\npaths:\n  /a: {get: {}, query: {}, additionalOperations: {COPY: {}}}\n  /b:\n    get:\n      summary: one\n      \
                summary: two\n      parameters: [{name: authorization, in: header, required: true}, {name: Accept, in: header, required: true}]\n";
    let (run, hints) = generate(&described(text.as_bytes()), &TestOptions::default());
    assert_eq!(urls(&run["spec"]["loads"][0]["http"]), ["/a", "/b"]);
    assert!(hints.contains("QUERY /a, COPY /a, because a load can't send the method"), "{hints}");
}

#[test]
fn large_document_is_reduced_to_same_load_within_limits_of_operator() {
    let parameter =
        json!({"name": "id", "in": "path", "required": true, "schema": {"$ref": "#/components/schemas/Id"}});
    let mut document = with_paths(json!({}));
    document["components"] =
        json!({"schemas": {"Id": {"type": "integer", "example": 7}}, "parameters": {"Id": parameter}});
    for number in 0..200 {
        let operation =
            json!({"parameters": [{"$ref": "#/components/parameters/Id"}], "description": "a".repeat(10_000)});
        document["paths"][format!("/group{}/p{number}/{{id}}", number % 3)] = json!({"get": operation});
    }
    let (text, options) = (document.to_string(), TestOptions { exclude: list("/group1"), ..TestOptions::default() });
    assert!(Document::parse(text.as_bytes(), Limits::OPERATOR).unwrap_err().contains("at most 1 MiB"));
    let whole = described(text.as_bytes());
    let (reduced, new_options) = reduce(whole.description.as_ref().unwrap(), &options).unwrap();
    let small =
        Workload { description: Some(Document::parse(reduced.as_bytes(), Limits::OPERATOR).unwrap()), ..shop() };
    let sent = |workload, options| {
        let run = generate(workload, options).0;
        urls(&run["spec"]["loads"][0]["http"]).into_iter().map(String::from).collect::<BTreeSet<_>>()
    };
    assert_eq!(sent(&small, &new_options), sent(&whole, &options));
}

#[test]
fn operator_refuses_small_document_whose_references_describe_too_much() {
    let parameters: Vec<Value> = (0..1_000).map(|it| json!({"name": format!("p{it}"), "in": "query"})).collect();
    let mut document = with_paths((0..2_000).map(|it| (format!("/p{it}"), json!({"$ref": "#/item"}))).collect());
    document["item"] = json!({"get": {"parameters": parameters}});
    let description = Document::parse(document.to_string().as_bytes(), Limits::OPERATOR).ok();
    let soak = Soak::new(&Workload { description, ..shop() }, &TestOptions::default(), &Setting::default());
    assert!(soak.err().unwrap().to_string().contains("too many operations and parameters"));
}
