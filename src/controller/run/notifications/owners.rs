//! Sends the result of a search or of a night, in the formats of the notifications about runs.

use chrono::{DateTime, TimeDelta, Utc};
use kube::{Resource, ResourceExt};
use serde_json::{Map, Value, json};
use tokio::time::timeout;
use tracing::warn;

use super::{REJECTED, SEND_TIMEOUT, create_request, deliver, escape_for_chat, format_time};
use crate::controller::run::context::RunContext;
use soak_api::{
    Reason, SoakRun, SoakRunSpec,
    names::{GROUP, VERSION, event},
    spec::{
        monitor::Severity,
        notifications::{Notifications, ReceiverType},
    },
};
use soak_engine::schedule::Problem;
use soak_expr::{Scope, render_json};
use soak_limits::memory;
use soak_plan::{ObjectEvent, ObjectEventType};

/// Time after which the alert ends in Alertmanager.
const ALERT_DURATION: TimeDelta = TimeDelta::hours(24);

/// Notification about an object that owns runs.
pub(crate) struct Announcement<'a, K> {
    pub(crate) owner: &'a K,
    /// Name of its kind in labels, fields and types, such as `search`.
    pub(crate) noun: &'static str,
    /// Type of the notification, and name of its alert after the prefix `Soak`.
    pub(crate) type_: &'static str,
    /// Identifier among the notifications of the owner.
    pub(crate) id: &'a str,
    pub(crate) at: DateTime<Utc>,
    pub(crate) severity: Severity,
    pub(crate) reason: &'a str,
    pub(crate) message: String,
    /// Lines after the message, each with a line break at its start.
    pub(crate) details: String,
    /// Further fields of the data.
    pub(crate) fields: Map<String, Value>,
}

/// Failed attempt to send the notification.
enum Failure {
    /// Another attempt would have the same result.
    Rejected(String),
    Temporary(String),
}

impl<K: Resource<DynamicType = ()> + Sync> Announcement<'_, K> {
    /// Sends the notification once, with the Secret that a service account reads. Returns an error if another attempt can help.
    pub(crate) async fn send(&self, ctx: &RunContext, spec: &Notifications, account: &str) -> Result<(), Problem> {
        let no_response = |_| Err(Failure::Temporary(format!("no response within {} s", SEND_TIMEOUT.as_secs())));
        let result = timeout(SEND_TIMEOUT, self.try_send(ctx, spec, account)).await.unwrap_or_else(no_response);
        let Err(Failure::Rejected(error) | Failure::Temporary(error)) = &result else { return Ok(()) };
        warn!(error, "failed to send a notification");
        let (reason, message) = (event::NOTIFICATION_FAILED, format!("Failed to send a notification: {error}"));
        let note = ObjectEvent { type_: ObjectEventType::Warning, reason: reason.into(), message: message.clone() };
        ctx.controller.events.record(self.owner.object_ref(&()), note);
        match result {
            Err(Failure::Temporary(_)) => Err(Problem { reason: Reason::RequestFailed, message }),
            _ => Ok(()),
        }
    }

    async fn try_send(&self, ctx: &RunContext, spec: &Notifications, account: &str) -> Result<(), Failure> {
        let (content_type, body) = self.body(spec).map_err(Failure::Rejected)?;
        memory::reserve_for_request(&body).map_err(|error| Failure::Temporary(error.to_string()))?;
        // The request reads the Secret as the service account of this stand-in.
        let sender = SoakRun {
            metadata: self.owner.meta().clone(),
            spec: SoakRunSpec { service_account_name: account.into(), ..SoakRunSpec::default() },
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
    pub(crate) fn body(&self, spec: &Notifications) -> Result<(&'static str, Value), String> {
        let Self { owner, noun, type_, id, at, severity, reason, message, details, fields } = self;
        let (name, namespace, uid) =
            (owner.name_any(), owner.namespace().unwrap_or_default(), owner.uid().unwrap_or_default());
        let [time, end] = [*at, *at + ALERT_DURATION].map(format_time);
        let (text, severity) = (format!("{} {namespace}/{name}: {message}{details}", K::kind(&())), severity.as_str());
        let mut data = json!({
            "id": id, "type": type_, "time": time, "severity": severity, "subject": "", "workload": "", "cycle": 0, "step": "",
            "reason": reason, "message": message, "log": "", "command": "", "findings": [], "warnings": [], "omitted": 0,
            "text": text, "escapedText": escape_for_chat(&text),
        });
        for (field, value) in fields {
            data[field] = value.clone();
        }
        let identity = json!({"name": name, "namespace": namespace, "uid": uid});
        Ok(match (spec.type_, &spec.body) {
            (ReceiverType::Alertmanager, _) => {
                let labels = json!({"alertname": format!("Soak{type_}"), "severity": severity.to_lowercase(), "namespace": namespace, *noun: name});
                let annotations = json!({"summary": message, "description": text});
                (
                    "application/json",
                    json!([{"labels": labels, "annotations": annotations, "startsAt": time, "endsAt": end}]),
                )
            }
            (ReceiverType::Webhook, Some(template)) => {
                let scope = Scope::new().with("notification", data).with("run", identity).with("params", json!({}));
                let body =
                    render_json(template, &scope).map_err(|error| format!("spec.notifications.body: {error}"))?;
                ("application/json", body)
            }
            (ReceiverType::Webhook, None) => {
                data[*noun] = identity;
                let event = json!({
                    "specversion": "1.0", "id": format!("{uid}-{id}"), "type": format!("dev.soak.{noun}.{type_}"), "time": time,
                    "source": format!("/apis/{GROUP}/{VERSION}/namespaces/{namespace}/{}/{name}", K::plural(&())),
                    "datacontenttype": "application/json", "data": data,
                });
                ("application/cloudevents+json", event)
            }
        })
    }
}
