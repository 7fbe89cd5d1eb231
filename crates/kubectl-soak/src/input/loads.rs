//! Checks the requests of the built-in generator as its workers do.

use soak_api::spec::load::{HttpLoad, LoadRequest};
use soak_load::config::{Request, Text, Variable};
use soak_plan::{Plan, PlanError};

/// Returns the first request that a worker would refuse. Strings with expressions are only known during the run.
pub fn check(plan: &Plan) -> Result<(), PlanError> {
    for (load, http) in plan.loads.iter().filter_map(|load| Some((load, load.spec.http.as_ref()?))) {
        // Only the names matter.
        let variables = http.variables.iter().map(|it| (it.name.clone(), Variable::Uuid)).collect();
        for (index, request) in http.requests.iter().enumerate() {
            soak_load::check_request(&known_parts(request, http), &variables).map_err(|error| {
                PlanError::new(format!("{}.http.requests[{index}].{}", load.field, error.field), error.problem)
            })?;
        }
    }
    Ok(())
}

fn known_parts(request: &LoadRequest, http: &HttpLoad) -> Request {
    let known = |text: &Option<String>| text.clone().filter(|text| !text.contains("${"));
    let headers = http.headers.iter().chain(&request.headers).filter(|header| !header.name.contains("${"));
    Request {
        method: known(&request.method).unwrap_or_else(|| "GET".into()),
        url: known(&Some(request.url.clone())).unwrap_or_else(|| "http://host/".into()),
        headers: headers.map(|it| (it.name.clone(), Text::Value(known(&it.value).unwrap_or_default()))).collect(),
        body: known(&request.body).unwrap_or_default(),
        ..Request::default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn plan(request: &Value) -> Plan {
        let load = json!({"name": "web", "rate": 1, "http": {"requests": [request], "variables": [{"name": "n", "counter": 1}]}});
        let phases = json!([{"name": "wait", "steps": [{"name": "wait", "sleep": {"duration": "1s"}}]}]);
        let spec = json!({"serviceAccountName": "soak", "cycles": 1, "loads": [load], "phases": phases});
        Plan::parse(&serde_json::from_value(spec).unwrap()).unwrap()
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
