//! Sends HTTP probes for objects.

use std::time::Duration;

use futures::{StreamExt, stream};
use kube::api::DynamicObject;

use crate::{connection::empty_response, faults::FaultContext};
use soak_api::text;
use soak_expr::{Scope, body_error, render_text};
use soak_limits::{clock, fair};
use soak_net::request;
use soak_plan::injection::ProbePlan;

/// Maximum duration of one request.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum duration of the probes of all objects.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of concurrent requests.
const CONCURRENCY: usize = 8;

/// Meaning of a missing response or object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Absence {
    /// The condition is not met.
    Fails,
    /// The condition is evaluated with the status 0, or with null as the object.
    IsEvaluated,
}

/// Returns the objects whose response meets the success condition.
///
/// # Errors
///
/// Returns an error if no object responds or if the probes take too long.
pub(crate) async fn filter_by_probe(
    ctx: &FaultContext<'_>,
    plan: &ProbePlan,
    objects: Vec<DynamicObject>,
) -> Result<Vec<DynamicObject>, String> {
    let probes = stream::iter(objects)
        .map(|object| async {
            let scope = Scope::new().with("object", serde_json::to_value(&object).unwrap_or_default());
            // Each response needs memory.
            let result = send_probe(ctx, plan, scope, Absence::Fails);
            let result = fair::run_for_namespace(ctx.injection.namespace.clone(), result).await;
            // A server can return thousands of objects in one page.
            (object, result.map_err(|message| text::cut(&message, text::MESSAGE)))
        })
        .buffered(CONCURRENCY);
    let results = tokio::time::timeout(TOTAL_TIMEOUT, probes.collect::<Vec<_>>()).await;
    let results = results.map_err(|_| format!("the probes took longer than {} s", TOTAL_TIMEOUT.as_secs()))?;
    let error = results.iter().find_map(|(_, result)| result.as_ref().err()).cloned();
    if let Some(message) = error
        && results.iter().all(|(_, result)| result.is_err())
    {
        return Err(message);
    }
    Ok(results.into_iter().filter(|(_, result)| result == &Ok(true)).map(|(object, _)| object).collect())
}

/// Sends one request and returns whether the response meets the success condition. `scope` has the variable `object`.
pub(crate) async fn send_probe(
    ctx: &FaultContext<'_>,
    plan: &ProbePlan,
    scope: Scope,
    absence: Absence,
) -> Result<bool, String> {
    let text = |text: &str| render_text(text, &scope).map_err(|error| error.to_string());
    let probe = &plan.probe;
    let body = probe.body.as_deref().map(text).transpose()?;
    let access = ctx.settings.secrets.resolve(&ctx.injection.account(), probe.connection()).await;
    let request =
        access.map_err(|failure| failure.message)?.request(&text(&probe.url)?, probe.method.as_deref(), body)?;
    let result = loop {
        let sent_at = clock::now();
        let result = tokio::time::timeout(TIMEOUT, request::send(&request, &ctx.settings.networks)).await;
        if !clock::was_paused_since(sent_at) {
            break result;
        }
    };
    let response = match result {
        Ok(Err(failure)) if !failure.transient => return Err(failure.to_string()),
        Ok(result) => result.map_err(|failure| failure.to_string()),
        Err(_) => Err(format!("no response within {} s", TIMEOUT.as_secs())),
    };
    let response = match response {
        Err(error) if absence == Absence::IsEvaluated => empty_response(&error),
        response => response?,
    };
    let undecodable = body_error(&response).map(str::to_owned);
    // A condition on a missing field is not met.
    plan.success_condition.evaluate(&scope.with("response", response)).or_else(|_| undecodable.map_or(Ok(false), Err))
}
