//! `http`: sends one request from the operator.

use std::{sync::Arc, time::Instant};

use serde_json::{Value, json};

use super::{
    StepKind,
    context::{StartedStep, StepContext, unknown_or_fail},
    objects::manifest::{coerce_all_to_strings, coerce_to_string},
    outputs,
};
use soak_api::{
    Reason,
    spec::step::{HttpService, HttpStep, ResourceRef, StepSpec},
};
use soak_expr::{Condition, Scope};
use soak_limits::clock;
use soak_net::request::{Request, RequestFailure, ServiceRequest, send};
use soak_plan::{StepObservation, StepResult, run::StepPlan};

const DEFAULT_EXPECTATION: &str = "response.status < 400";

impl StepKind for HttpStep {
    /// Sends the request and waits for the response. A lost response fails the attempt, and only `retry` starts another.
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        let request = match Box::pin(build_request(ctx, self)).await {
            Ok(request) => request,
            Err(result) => return StartedStep::finished(result),
        };
        let sent_at = clock::now();
        let spent = (sent_at - ctx.started_at).to_std().unwrap_or_default();
        let left = ctx.step.timeout.as_std().saturating_sub(spent);
        let started = Instant::now();
        let response = async {
            match &request {
                HttpRequest::Url(request) => Ok(send(request, &ctx.settings.networks).await),
                HttpRequest::Service(request) => request.send(&ctx.client()?).await,
            }
        };
        let response = match tokio::time::timeout(left, response).await {
            Ok(Err(failure)) => return unknown_or_fail(&failure).await,
            Ok(Ok(response)) => Ok(response),
            Err(elapsed) => Err(elapsed),
        };
        let milliseconds = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
        let has_succeeded = matches!(&response, Ok(Ok(response)) if response["status"].as_u64() < Some(400));
        let depends_on_time = !matches!(response, Ok(Ok(_))) || has_succeeded && reads_duration(ctx.step);
        if depends_on_time && clock::was_paused_since(sent_at) {
            return StartedStep::without_handle(StepObservation::ResultUnknown);
        }
        if self.service.is_some()
            && !has_succeeded
            && let Err(message) = ctx.cluster.confirm_service_proxy().await
        {
            return StartedStep::finished(StepResult::transient(Reason::ClusterUnreachable, message));
        }
        StartedStep::finished(match response {
            Ok(Ok(mut response)) => {
                response["durationMilliseconds"] = json!(milliseconds);
                evaluate_response(ctx, &Arc::new(response))
            }
            Ok(Err(RequestFailure { reason, message, transient: true })) => StepResult::transient(reason, message),
            Ok(Err(RequestFailure { reason, message, transient: false })) => StepResult::failed(reason, message),
            Err(_) => StepResult::failed(Reason::Timeout, format!("no complete response within {}", ctx.step.timeout)),
        })
    }

    fn object_ref(&self, ctx: &StepContext<'_>) -> Option<ResourceRef> {
        let service = parse_service(ctx.render(&json!(self.service.as_ref()?)).ok()?).ok()?;
        service.check(&[]).ok()?;
        Some(ResourceRef {
            api_version: "v1".into(),
            kind: "Service".into(),
            name: service.resource_name(),
            namespace: service.namespace,
        })
    }
}

/// Returns whether the condition or an output of a step reads the response time.
fn reads_duration(step: &StepPlan) -> bool {
    let outputs = step.outputs.iter().flat_map(|(_, expression)| expression.references());
    let mut references = step.success_condition.iter().flat_map(Condition::references).chain(outputs);
    references.any(|it| it.variable == "response" && it.field.is_none_or(|field| field == "durationMilliseconds"))
}

enum HttpRequest {
    Url(Request),
    Service(ServiceRequest),
}

async fn build_request(ctx: &StepContext<'_>, step: &HttpStep) -> Result<HttpRequest, StepResult> {
    let in_step = |problem: String| format!("{}.http.{problem}", ctx.step.field);
    let invalid = |problem| StepResult::failed(Reason::Invalid, in_step(problem));
    let rendered = parse_rendered(ctx.render(&step.templates())?, step).map_err(invalid)?;
    let access = ctx.settings.secrets.resolve(&ctx.run.account(), rendered.connection()).await;
    let access = access.map_err(|RequestFailure { reason, message, transient }| {
        if transient {
            StepResult::transient(reason, in_step(message))
        } else {
            StepResult::failed(reason, in_step(message))
        }
    })?;
    let (method, HttpStep { url, service, body, .. }) = (step.method.as_deref(), rendered);
    let request = match service {
        Some(service) => {
            ServiceRequest::new(&service, &ctx.run.namespace, method, &access.headers, body).map(HttpRequest::Service)
        }
        None => access.request(&url.unwrap_or_default(), method, body).map(HttpRequest::Url),
    };
    request.map_err(invalid)
}

/// Returns the fields of a step after the evaluation of their expressions, which can return numbers for strings.
fn parse_rendered(mut rendered: Value, step: &HttpStep) -> Result<HttpStep, String> {
    for field in ["url", "body", "caBundle"] {
        coerce_to_string(&mut rendered[field]);
    }
    for header in rendered["headers"].as_array_mut().into_iter().flatten() {
        let fields = header.as_object_mut().into_iter().flatten();
        fields.filter(|(name, _)| *name != "valueFrom").for_each(|(_, value)| coerce_to_string(value));
    }
    if step.body.is_some() && rendered["body"].is_null() {
        return Err("body: the expression must not return null".into());
    }
    let service = step.service.as_ref().map(|_| parse_service(rendered["service"].take())).transpose()?;
    let fields = serde_json::from_value(rendered).map_err(|error| format!("headers, auth or tls: {error}"))?;
    Ok(HttpStep { service, ..fields })
}

fn parse_service(mut rendered: Value) -> Result<HttpService, String> {
    coerce_all_to_strings(Some(&mut rendered));
    serde_json::from_value(rendered).map_err(|error| format!("service: {error}"))
}

fn evaluate_response(ctx: &StepContext<'_>, response: &Arc<Value>) -> StepResult {
    let mut scope = ctx.scope.clone();
    scope.set("response", response.clone());
    let mut result = check_response(ctx, response, &scope);
    // A tolerated failure doesn't fail the cycle, so only checks can count it.
    if result.failure.is_some() && ctx.step.continue_on_failure {
        result.outputs = outputs::evaluate(ctx, &scope).flatten().collect();
    }
    result
}

fn check_response(ctx: &StepContext<'_>, response: &Value, scope: &Scope) -> StepResult {
    let status = response["status"].as_u64().unwrap_or_default();
    let (holds, expected) = match &ctx.step.success_condition {
        Some(expected) => (expected.evaluate(scope).map_err(|error| error.to_string()), expected.source().to_owned()),
        None => (Ok(status < 400), DEFAULT_EXPECTATION.to_owned()),
    };
    let problem = match holds {
        Ok(true) => return outputs::finish(ctx, scope),
        Ok(false) => format!("`{expected}` is false"),
        Err(problem) => problem,
    };
    let body: String = response["body"].as_str().unwrap_or_default().trim().chars().take(80).collect();
    let body = if body.is_empty() { String::new() } else { format!("; body: {body}") };
    let error = response["error"].as_str().filter(|error| !problem.contains(error));
    let error = error.map_or_else(String::new, |error| format!("; {error}"));
    let message = format!("status {status}: {problem}{error}{body}");
    if status >= 500 || status == 429 {
        StepResult::transient(Reason::UnexpectedResponse, message)
    } else {
        StepResult::failed(Reason::UnexpectedResponse, message)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;
    use crate::steps::test_context::with_step;

    /// Executes a step with a simulated API server, which returns `answer`. Returns the result and the paths of the requests.
    async fn run(http: Value, answer: Value) -> (StepObservation, Vec<String>) {
        let requests: Arc<Mutex<Vec<String>>> = Arc::default();
        let received = requests.clone();
        let serve = move |method: &str, path: &str| {
            if path.contains("/services/") {
                received.lock().unwrap().push(format!("{method} {path}"));
            }
            Some(answer.clone())
        };
        let act = async |ctx: &StepContext<'_>| crate::steps::begin(ctx).await.observation;
        let observation = with_step(json!({"http": http}), serve, act).await;
        let requests = requests.lock().unwrap().clone();
        (observation, requests)
    }

    fn failure(observation: StepObservation) -> (String, String) {
        match observation {
            StepObservation::Finished(StepResult { failure: Some(failure), .. }) => {
                (failure.reason.to_string(), failure.message)
            }
            other => panic!("{other:?}"),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn service_is_requested_through_api_server() {
        let service = json!({"name": "shop", "port": "${8000 + 80}", "path": "/orders/${1 + 1}"});
        let http = json!({"service": service, "method": "POST", "successCondition": "response.json.ok"});
        let (observation, requests) = run(http, json!({"ok": true})).await;
        assert!(
            matches!(&observation, StepObservation::Finished(result) if result.failure.is_none()),
            "{observation:?}"
        );
        assert_eq!(requests, ["POST /api/v1/namespaces/n/services/shop:8080/proxy/orders/2"]);
    }

    #[tokio::test(start_paused = true)]
    async fn tolerated_response_has_outputs() {
        let outputs =
            json!([{"name": "ok", "value": "response.status == 200"}, {"name": "id", "value": "response.json.id"}]);
        let step =
            json!({"http": {"service": {"name": "shop", "port": 80}}, "outputs": outputs, "continueOnFailure": true});
        let act = async |ctx: &StepContext<'_>| crate::steps::begin(ctx).await.observation;
        let observation = with_step(step, |_, _| Some(json!({"code": 500})), act).await;
        let StepObservation::Finished(result) = observation else { panic!("{observation:?}") };
        assert_eq!((json!(result.outputs), result.failure.is_some()), (json!({"ok": false}), true));
    }

    #[tokio::test(start_paused = true)]
    async fn expression_can_not_leave_service() {
        let service = json!({"name": "shop", "port": 80, "path": "/${'..'}/../secrets"});
        let (observation, requests) = run(json!({"service": service}), json!({})).await;
        let (reason, message) = failure(observation);
        assert_eq!(reason, "Invalid");
        assert!(message.contains(".http.service.path: must start with /"), "{message}");
        assert!(requests.is_empty(), "{requests:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn message_distinguishes_api_server_from_service() {
        let http = json!({"service": {"name": "shop", "port": 80}});
        let endpoints = json!({"kind": "Status", "apiVersion": "v1", "code": 503, "message": "no endpoints available"});
        let (reason, message) = failure(run(http.clone(), endpoints).await.0);
        assert_eq!(reason, "ConnectionFailed");
        assert_eq!(message, "the API server can't reach Service n/shop: no endpoints available");
        let (reason, message) = failure(run(http, json!({"code": 503, "error": "overloaded"})).await.0);
        assert_eq!(reason, "UnexpectedResponse");
        assert!(message.starts_with("status 503: "), "{message}");
    }

    #[tokio::test(start_paused = true)]
    async fn null_body_or_header_is_rejected() {
        for (field, value) in [("body", json!("${null}")), ("headers", json!([{"name": "a", "value": "${null}"}]))] {
            let http = json!({"service": {"name": "shop", "port": 80}, "method": "POST", field: value});
            let (_, message) = failure(run(http, json!({})).await.0);
            assert!(message.contains(&format!(".http.{field}: ")), "{message}");
        }
    }
}
