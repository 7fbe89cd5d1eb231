//! Checks the requests of the built-in generator as its workers do.

use soak_api::spec::{
    connection::RequestHeader,
    load::{Encoding, LoadSpec},
};
use soak_load_config::{Protocol, Request, Text, Variable};
use soak_plan::{Plan, PlanError};

/// Returns the first request that a worker would refuse. Strings with expressions are only known during the run.
pub fn check(plan: &Plan) -> Result<(), PlanError> {
    for (load, common) in plan.loads.iter().filter_map(|load| Some((load, load.spec.built_in()?))) {
        // Only the kind of a value matters, and a number fits everywhere.
        let variables = common.variables.iter().map(|it| (it.name.clone(), Variable::Counter(1))).collect();
        for (index, (protocol, request)) in known_parts(&load.spec).into_iter().enumerate() {
            soak_load_config::check_request(&request, &variables, &protocol).map_err(|error| {
                let generator = load.spec.generator();
                PlanError::new(format!("{}.{generator}.requests[{index}].{}", load.field, error.field), error.problem)
            })?;
        }
    }
    Ok(())
}

/// Returns a string, or a valid one in place of an expression.
fn known(text: Option<&String>, default: &str) -> String {
    text.map(String::as_str).filter(|text| !text.contains("${")).unwrap_or(default).to_owned()
}

fn known_headers<'a>(headers: impl Iterator<Item = &'a RequestHeader>) -> Vec<(String, Text)> {
    let headers = headers.filter(|header| !header.name.contains("${"));
    headers.map(|it| (it.name.clone(), Text::Value(known(it.value.as_ref(), "value")))).collect()
}

fn known_parts(spec: &LoadSpec) -> Vec<(Protocol, Request)> {
    let mut all = Vec::new();
    for (http, request) in spec.http.iter().flat_map(|http| http.requests.iter().map(move |it| (http, it))) {
        let request = Request {
            method: known(request.method.as_ref(), "GET"),
            url: known(Some(&request.url), "http://host/"),
            headers: known_headers(http.headers.iter().chain(&request.headers)),
            body: known(request.body.as_ref(), ""),
            ..Request::default()
        };
        all.push((Protocol::Http1, request));
    }
    for (grpc, request) in spec.grpc.iter().flat_map(|grpc| grpc.requests.iter().map(move |it| (grpc, it))) {
        let request = Request {
            method: known(Some(&request.method), "Service/Method"),
            url: known(Some(&grpc.address), "host:1"),
            headers: known_headers(grpc.headers.iter()),
            body: known(request.body.as_ref(), ""),
            ..Request::default()
        };
        all.push((Protocol::Grpc { descriptor_set: None }, request));
    }
    for (tcp, request) in spec.tcp.iter().flat_map(|tcp| tcp.requests.iter().map(move |it| (tcp, it))) {
        let request = Request {
            url: known(Some(&tcp.address), "host:1"),
            body: known(request.send.as_ref(), ""),
            body_contains: Some(known(request.expect.as_ref(), "00")),
            ..Request::default()
        };
        all.push((Protocol::Tcp { is_hex: tcp.encoding == Some(Encoding::Hex) }, request));
    }
    all
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn plan(request: &Value) -> Plan {
        parse("http", &json!({"requests": [request], "variables": [{"name": "n", "counter": 1}]})).unwrap()
    }

    fn parse(generator: &str, fields: &Value) -> Result<Plan, PlanError> {
        let load = json!({"name": "web", "rate": 1, generator: fields});
        let phases = json!([{"name": "wait", "steps": [{"name": "wait", "sleep": {"duration": "1s"}}]}]);
        let spec = json!({"serviceAccountName": "soak", "cycles": 1, "loads": [load], "phases": phases});
        Plan::parse(&serde_json::from_value(spec).unwrap())
    }

    #[test]
    fn invalid_calls_of_grpc_and_tcp_name_field() {
        let cases = [
            ("grpc", "grpc://a:1", json!({"method": "a.B/C"}), "address"),
            ("grpc", "a:1", json!({"method": "Get"}), "requests[0].method"),
            ("grpc", "a:1", json!({"method": "a.B/C", "body": "id: 1"}), "requests[0].body"),
            ("grpc", "a:1", json!({"method": "a.B/C", "expectedStatus": ["200"]}), "requests[0].expectedStatus"),
            ("tcp", "cache", json!({}), "address"),
            ("tcp", "a:1", json!({"send": r"PING\r\n"}), "requests[0].send"),
        ];
        for (generator, address, mut request, field) in cases {
            request["name"] = "call".into();
            let plan = parse(generator, &json!({"address": address, "requests": [request]}));
            assert_eq!(
                plan.and_then(|plan| check(&plan)).unwrap_err().path,
                format!("spec.loads[0].{generator}.{field}")
            );
        }
    }

    #[test]
    fn requests_that_worker_refuses_are_invalid() {
        for url in ["http://shop/a b", "http://shop:http/", "http://user:password@shop/", "http://shop/$(id)"] {
            let error = check(&plan(&json!({"name": "home", "url": url}))).unwrap_err();
            assert_eq!(error.path, "spec.loads[0].http.requests[0].url", "{url}");
        }
        check(&plan(&json!({"name": "home", "url": "http://shop/${run.name + 'a'}"}))).unwrap();
    }
}
