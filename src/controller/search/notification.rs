//! Sends the result of a search to the server in `spec.notifications`, in the formats of the notifications about runs.

use chrono::TimeDelta;
use kube::{Resource, ResourceExt};
use serde_json::{Value, json};
use tokio::time::timeout;
use tracing::warn;

use crate::controller::run::{
    context::RunContext,
    notifications::{REJECTED, SEND_TIMEOUT, create_request, deliver, escape_for_chat, format_time},
};
use soak_api::{
    Reason, SoakRun, SoakRunSpec, SoakSearch,
    names::{GROUP, VERSION, event},
    spec::{
        monitor::Severity,
        notifications::{Notifications, ReceiverType},
    },
    status::search::SearchPhase,
    text,
};
use soak_engine::schedule::Problem;
use soak_expr::{Scope, render_json};
use soak_limits::memory;
use soak_plan::{ObjectEvent, ObjectEventType};

/// Type of the notification, and name of its alert after the prefix `Soak`.
const TYPE: &str = "SearchFinished";
/// Time after which the alert ends in Alertmanager.
const ALERT_DURATION: TimeDelta = TimeDelta::hours(24);

/// Failed attempt to send the notification.
enum Failure {
    /// Another attempt would have the same result.
    Rejected(String),
    Temporary(String),
}

/// Sends the notification once. Returns an error if another attempt can help.
pub(super) async fn send(ctx: &RunContext, search: &SoakSearch) -> Result<(), Problem> {
    let Some(spec) = &search.spec.notifications else { return Ok(()) };
    let no_response = |_| Err(Failure::Temporary(format!("no response within {} s", SEND_TIMEOUT.as_secs())));
    let result = timeout(SEND_TIMEOUT, try_send(ctx, search, spec)).await.unwrap_or_else(no_response);
    let Err(Failure::Rejected(error) | Failure::Temporary(error)) = &result else { return Ok(()) };
    warn!(error, "failed to send a notification");
    let (reason, message) = (event::NOTIFICATION_FAILED, format!("Failed to send a notification: {error}"));
    let note = ObjectEvent { type_: ObjectEventType::Warning, reason: reason.into(), message: message.clone() };
    ctx.controller.events.record(search.object_ref(&()), note);
    match result {
        Err(Failure::Temporary(_)) => Err(Problem { reason: Reason::RequestFailed, message }),
        _ => Ok(()),
    }
}

async fn try_send(ctx: &RunContext, search: &SoakSearch, spec: &Notifications) -> Result<(), Failure> {
    let (content_type, body) = body(search, spec).map_err(Failure::Rejected)?;
    memory::reserve_for_request(&body).map_err(|error| Failure::Temporary(error.to_string()))?;
    // The request reads the Secret as the service account of this stand-in.
    let service_account_name = search.spec.service_account_name.clone();
    let sender = SoakRun {
        metadata: search.metadata.clone(),
        spec: SoakRunSpec { service_account_name, ..SoakRunSpec::default() },
        status: None,
    };
    let request = create_request(ctx, &sender, spec, content_type, &body).await;
    let request = request.map_err(|failure| Failure::Temporary(failure.message))?;
    let response = deliver(ctx, spec, &request).await;
    let response = response.map_err(|failure| Failure::Temporary(failure.message))?;
    // The body of the response can quote the Secret.
    let message = format!("the server responded with status {}", response["status"]);
    match response["status"].as_u64().unwrap_or_default() {
        200..300 => Ok(()),
        status if REJECTED.contains(&status) => Err(Failure::Rejected(message)),
        _ => Err(Failure::Temporary(message)),
    }
}

/// Returns the content type and the body of the request.
fn body(search: &SoakSearch, spec: &Notifications) -> Result<(&'static str, Value), String> {
    let status = search.status.clone().unwrap_or_default();
    let (name, namespace) = (search.name_any(), search.namespace().unwrap_or_default());
    let (uid, at) = (search.uid().unwrap_or_default(), status.finished_at.unwrap_or_default());
    let [time, end] = [at, at + ALERT_DURATION].map(format_time);
    let severity = if status.phase == SearchPhase::Succeeded { Severity::Info } else { Severity::Warning }.as_str();
    let message = text::without_colors(&status.message);
    let text = format!("SoakSearch {namespace}/{name}: {message}");
    let escaped = escape_for_chat(&text);
    let mut data = json!({
        "id": "1-1", "type": TYPE, "time": time, "severity": severity, "subject": "", "cycle": 0, "step": "",
        "reason": status.reason, "message": message, "log": "", "command": "", "findings": [], "omitted": 0,
        "text": text, "escapedText": escaped,
    });
    let identity = json!({"name": name, "namespace": namespace, "uid": uid});
    Ok(match (spec.type_, &spec.body) {
        (ReceiverType::Alertmanager, _) => {
            let labels = json!({"alertname": format!("Soak{TYPE}"), "severity": severity.to_lowercase(), "namespace": namespace, "search": name});
            let annotations = json!({"summary": message, "description": text});
            (
                "application/json",
                json!([{"labels": labels, "annotations": annotations, "startsAt": time, "endsAt": end}]),
            )
        }
        (ReceiverType::Webhook, Some(template)) => {
            let scope = Scope::new().with("notification", data).with("run", identity).with("params", json!({}));
            let body = render_json(template, &scope).map_err(|error| format!("spec.notifications.body: {error}"))?;
            ("application/json", body)
        }
        (ReceiverType::Webhook, None) => {
            (data["search"], data["answer"]) = (identity, json!(status.answer));
            let event = json!({
                "specversion": "1.0", "id": format!("{uid}-1-1"), "type": format!("dev.soak.search.{TYPE}"), "time": time,
                "source": format!("/apis/{GROUP}/{VERSION}/namespaces/{namespace}/soaksearches/{name}"),
                "datacontenttype": "application/json", "data": data,
            });
            ("application/cloudevents+json", event)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_receiver_gets_sentence_of_result() {
        let body_for = |notifications: Value| {
            let search: SoakSearch = serde_json::from_value(json!({
                "metadata": {"name": "s", "namespace": "n", "uid": "u"},
                "spec": {"serviceAccountName": "soak", "runTemplate": {"spec": {}}, "notifications": notifications},
                "status": {"phase": "Succeeded", "message": "<7> is bad", "answer": {"firstBad": "<7>"}},
            }))
            .unwrap();
            body(&search, search.spec.notifications.as_ref().unwrap()).unwrap().1
        };
        let event = body_for(json!({"secretName": "a"}));
        assert_eq!(
            (&event["type"], &event["data"]["answer"]["firstBad"]),
            (&json!("dev.soak.search.SearchFinished"), &json!("<7>"))
        );
        let chat = body_for(json!({"secretName": "a", "body": {"text": "${run.uid} ${notification.escapedText}"}}));
        assert_eq!(chat, json!({"text": "u SoakSearch n/s: &lt;7&gt; is bad"}));
        let alerts = body_for(json!({"secretName": "a", "type": "Alertmanager"}));
        assert_eq!(
            (&alerts[0]["labels"]["search"], &alerts[0]["annotations"]["summary"]),
            (&json!("s"), &json!("<7> is bad"))
        );
    }
}
