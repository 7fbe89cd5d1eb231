//! Sends notifications about runs to the server in `spec.notifications`: any webhook, or Alertmanager.

pub(crate) mod owners;

use std::{collections::BTreeMap, time::Duration};

use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use kube::Resource;
use serde_json::{Value, json};
use tokio::time::timeout;
use tracing::{debug, warn};

use super::{
    cache::{TaskOutput, TaskResult},
    redaction,
    results::{history, stores},
};
use crate::controller::run::context::{self, RunContext, run_identity};
use base64::{Engine, engine::general_purpose::STANDARD};
use soak_api::{
    Reason, SoakRun,
    checkpoint::{Notification, NotificationKind, RecordRef, StepState},
    findings::Finding,
    names::{GROUP, VERSION, event},
    records::{CycleRecord, Recurrence},
    spec::{
        monitor::Severity,
        notifications::{Notifications, ReceiverType},
    },
    text,
};
use soak_expr::{Scope, render_json};
use soak_limits::{clock, memory};
use soak_net::request::{self, Request, RequestFailure};
use soak_plan::{ObjectEvent, ObjectEventType, Plan};
use soak_store::{RecordPart, StoreError};

/// Maximum duration of one attempt to send a notification.
const SEND_TIMEOUT: Duration = Duration::from_secs(15);
/// Maximum time to read the record of the failed step. After it, the notification is sent without the log.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of lines of a log in a notification.
const LOG_LINES: usize = 10;
/// Maximum length of a log in a notification, in bytes. Some chats limit messages to 4,096 characters.
const LOG_BYTES: usize = 1_500;
/// Maximum number of findings in the text of a notification.
const MAX_FINDINGS: usize = 3;
/// Status codes with which servers reject the content of a request, or report that a webhook was removed. Another attempt would have the
/// same result.
const REJECTED: [u64; 4] = [400, 410, 413, 422];
/// Maximum delay that a server can request with `Retry-After`.
const MAX_RETRY_DELAY: Duration = Duration::from_hours(1);
/// Time after which the alert about failing cycles ends unless it is repeated, for example on a replica that has missed its end.
const UNREPEATED_ALERT_DURATION: TimeDelta = TimeDelta::minutes(5);

/// Reason why a notification was not sent.
#[derive(Debug)]
pub struct SendFailure {
    /// Machine-readable reason in CamelCase.
    pub reason: Reason,
    /// Human-readable cause.
    pub message: String,
    /// Whether another attempt would have the same result.
    is_rejected: bool,
    /// Delay that the server has requested.
    retry_after: Option<Duration>,
}

impl SendFailure {
    fn new(reason: impl Into<Reason>, message: impl Into<String>) -> Self {
        Self { reason: reason.into(), message: message.into(), is_rejected: false, retry_after: None }
    }
}

impl From<RequestFailure> for SendFailure {
    fn from(failure: RequestFailure) -> Self {
        Self::new(failure.reason, failure.message)
    }
}

/// Failed step of a section, as its record describes it.
#[derive(Debug, Default)]
struct FailedStep {
    name: String,
    log: String,
    /// Command that repeats the step.
    command: String,
}

/// Sends a notification once. The engine requests it again until the receiver has accepted or rejected it. `plan` is `None` if the
/// spec is invalid.
pub async fn send(ctx: &RunContext, run: &SoakRun, plan: Option<&Plan>, notification: &Notification) -> TaskResult {
    let Some(spec) = &run.spec.notifications else { return TaskResult::Retry };
    let attempt = timeout(SEND_TIMEOUT, try_send(ctx, run, plan, spec, notification)).await;
    let failure = match attempt {
        Ok(Ok(())) => return TaskResult::Reported(TaskOutput::NotificationSettled(notification.id.clone())),
        Ok(Err(failure)) => failure,
        Err(_) => SendFailure::new(Reason::Timeout, format!("no response within {} s", SEND_TIMEOUT.as_secs())),
    };
    let SendFailure { message, is_rejected, retry_after, .. } = failure;
    warn!(notification = notification.id, error = message, "failed to send a notification");
    let message = format!("Failed to send a notification: {message}");
    let note = ObjectEvent { type_: ObjectEventType::Warning, reason: event::NOTIFICATION_FAILED.into(), message };
    ctx.controller.events.record(run.object_ref(&()), note);
    if is_rejected {
        TaskResult::Reported(TaskOutput::NotificationSettled(notification.id.clone()))
    } else {
        retry_after.map_or(TaskResult::Retry, TaskResult::RetryAfter)
    }
}

/// Sends active alerts again. After a failure, the next repetition is the next attempt.
pub async fn repeat(ctx: &RunContext, run: &SoakRun, alerts: &[Notification]) -> TaskResult {
    for alert in alerts {
        if !matches!(send(ctx, run, None, alert).await, TaskResult::Reported(_)) {
            break;
        }
    }
    TaskResult::Reported(TaskOutput::AlertsRepeated(clock::now()))
}

/// Parses the header `Retry-After`, which has a number of seconds or a date.
fn parse_retry_after(value: &str, now: DateTime<Utc>) -> Option<Duration> {
    let until_date = || (DateTime::parse_from_rfc2822(value).ok()?.to_utc() - now).to_std().ok();
    Some(value.trim().parse().ok().map(Duration::from_secs).or_else(until_date)?.min(MAX_RETRY_DELAY))
}

/// Checks the Secret of the receiver without sending a request to it.
pub async fn check(ctx: &RunContext, run: &SoakRun) -> Result<(), SendFailure> {
    let Some(spec) = &run.spec.notifications else { return Ok(()) };
    let request = create_request(ctx, run, spec, "application/json", &Value::Null).await?;
    match request.check_host(&ctx.step_settings.networks).await {
        Err(failure) if !failure.transient => Err(SendFailure::new(
            &failure.reason,
            format!("spec.notifications: the url in Secret {}: {failure}", spec.secret_name),
        )),
        _ => Ok(()),
    }
}

async fn try_send(
    ctx: &RunContext,
    run: &SoakRun,
    plan: Option<&Plan>,
    spec: &Notifications,
    notification: &Notification,
) -> Result<(), SendFailure> {
    let has_failed_step = matches!(notification.kind, NotificationKind::CycleFailed | NotificationKind::RunFinished);
    let step = match notification.record {
        // The findings of a test have its commands, and its user knows no steps.
        Some(record) if has_failed_step && run.status.as_ref().is_none_or(|status| status.test_plan.is_none()) => {
            failed_step(ctx, run, record).await
        }
        _ => FailedStep::default(),
    };
    let recurrence = find_recurrence(ctx, run, notification).await;
    let variable = notification_variable(run, notification, &step, recurrence.as_ref());
    let (content_type, body) = match (spec.type_, &spec.body) {
        (ReceiverType::Alertmanager, _) => ("application/json", alerts(run, notification, &variable)),
        (ReceiverType::Webhook, None) => ("application/cloudevents+json", cloud_event(run, notification, variable)),
        (ReceiverType::Webhook, Some(template)) => {
            let scope = scope(run, plan).with("notification", variable);
            let body = render_json(template, &scope).map_err(|error| SendFailure {
                is_rejected: true,
                ..SendFailure::new(Reason::InvalidExpression, format!("spec.notifications.body: {error}"))
            })?;
            ("application/json", body)
        }
    };
    memory::reserve_for_request(&body).map_err(|error| SendFailure::new(Reason::OutOfMemory, error.to_string()))?;
    let request = create_request(ctx, run, spec, content_type, &body).await?;
    let response = deliver(ctx, spec, &request).await?;
    let status = response["status"].as_u64().unwrap_or_default();
    if (200..300).contains(&status) {
        return Ok(());
    }
    let hint = if (300..400).contains(&status) { "; redirects are not followed, so set the final URL" } else { "" };
    let answer: String = response["body"].as_str().unwrap_or_default().trim().chars().take(200).collect();
    let answer = if answer.is_empty() { answer } else { format!(": {answer}") };
    let message =
        redaction::load(ctx, run).await.redact(format!("the server responded with status {status}{hint}{answer}"));
    Err(SendFailure {
        is_rejected: REJECTED.contains(&status),
        retry_after: response["headers"]["retry-after"].as_str().and_then(|it| parse_retry_after(it, clock::now())),
        ..SendFailure::new(Reason::UnexpectedResponse, message)
    })
}

/// Sends a request to the receiver, and returns its response.
async fn deliver(ctx: &RunContext, spec: &Notifications, request: &Request) -> Result<Value, RequestFailure> {
    let networks = &ctx.step_settings.networks;
    match spec.type_ {
        ReceiverType::Webhook => request::send(request, networks).await,
        // Replicas don't pass alerts on to each other.
        ReceiverType::Alertmanager => request::send_to_each_address(request, networks).await,
    }
}

/// Returns the request to the receiver. Its address and token are in a Secret that the service account of the run can read.
async fn create_request(
    ctx: &RunContext,
    run: &SoakRun,
    spec: &Notifications,
    content_type: &str,
    body: &Value,
) -> Result<Request, SendFailure> {
    let name = &spec.secret_name;
    let invalid = |problem: String| {
        SendFailure::new(Reason::SecretInvalid, format!("spec.notifications.secretName: Secret {name}: {problem}"))
    };
    let secret = stores::read_secret(ctx.controller.clusters.operator_cluster(), &run_identity(run), name).await;
    let secret = secret.map_err(|failure| {
        let message = format!("spec.notifications.secretName: failed to read Secret {name}: {failure}");
        SendFailure::new(failure.class.reason(), message)
    })?;
    // Files from which Secrets are created usually end with a line break.
    let entry = |key: &str| secret.get(key).map(|value| value.trim()).filter(|value| !value.is_empty());
    let url = entry("url").ok_or_else(|| invalid("the key `url` is required".into()))?;
    let url = match spec.type_ {
        ReceiverType::Webhook => url.to_owned(),
        ReceiverType::Alertmanager => format!("{}/api/v2/alerts", url.trim_end_matches('/')),
    };
    let login =
        entry("username").map(|user| STANDARD.encode(format!("{user}:{}", entry("password").unwrap_or_default())));
    let authorization = entry("token").map(|token| format!("Bearer {token}")).or(login.map(|it| format!("Basic {it}")));
    let headers = authorization.iter().map(|value| ("authorization", value.as_str()));
    let headers = headers.chain([("content-type", content_type)]);
    let request = Request::new(&url, Some("POST"), headers, Some(body.to_string()), None).map_err(invalid)?;
    Ok(request.with_tls(soak_tls::Settings::from_secret(&secret)).without_redirects())
}

fn scope(run: &SoakRun, plan: Option<&Plan>) -> Scope {
    let status = run.status.clone().unwrap_or_default();
    plan.map_or_else(
        || {
            let metadata = &run.metadata;
            let (name, namespace, uid) = (&metadata.name, &metadata.namespace, &metadata.uid);
            let run = json!({"name": name, "namespace": namespace, "uid": uid, "attempt": status.attempt});
            Scope::new().with("run", run).with("params", json!({}))
        },
        |plan| soak_plan::scope(plan, run, &status),
    )
}

/// Returns how the verdict of a scheduled run compares with earlier ones. Without the summary, the notification is sent without it.
async fn find_recurrence(ctx: &RunContext, run: &SoakRun, notification: &Notification) -> Option<Recurrence> {
    let is_failure = notification.kind == NotificationKind::RunFinished && notification.severity == Severity::Critical;
    if !is_failure || history::Owner::of(run).is_none() {
        return None;
    }
    timeout(RECORD_TIMEOUT, history::read_summary(ctx, run)).await.ok()?.ok()??.recurrence
}

/// Returns the failed step of a section from its record. Without the record, the result is empty.
async fn failed_step(ctx: &RunContext, run: &SoakRun, record: RecordRef) -> FailedStep {
    match timeout(RECORD_TIMEOUT, read_record(ctx, run, record)).await {
        Ok(Ok(Some(record))) if redaction::load(ctx, run).await.can_publish_logs() => find_failed_step(&record),
        Ok(Ok(Some(record))) => FailedStep { log: String::new(), ..find_failed_step(&record) },
        Ok(Ok(None)) | Err(_) => FailedStep::default(),
        Ok(Err(error)) => {
            debug!(%error, "failed to read the record for a notification");
            FailedStep::default()
        }
    }
}

async fn read_record(ctx: &RunContext, run: &SoakRun, record: RecordRef) -> Result<Option<CycleRecord>, StoreError> {
    let part = RecordPart::from((record.section, record.cycle));
    let reference = context::run_ref(run, run.status.as_ref().map_or(0, |status| status.attempt));
    if let Some(stored) = ctx.stores.config_maps.get(&reference, part).await? {
        return Ok(stored.cycle().ok());
    }
    match ctx.stores.object_store(ctx.controller.clusters.operator_cluster(), run).await? {
        Some(objects) => objects.section_record(&reference, part).await,
        None => Ok(None),
    }
}

/// Returns the step that the failure of the section names, or the first failed one.
fn find_failed_step(record: &CycleRecord) -> FailedStep {
    let mut steps = record.phases.iter().flat_map(|phase| phase.steps.iter().map(move |step| (phase, step)));
    let failed = record.cause().or_else(|| steps.find(|(_, step)| step.state == StepState::Failed));
    let Some((phase, step)) = failed else { return FailedStep::default() };
    let log = step.log.as_ref().map_or("", |log| text::tail(log.text.trim_end(), LOG_BYTES));
    let lines: Vec<&str> = log.lines().collect();
    FailedStep {
        name: format!("{}/{}", phase.name, step.name),
        log: lines[lines.len().saturating_sub(LOG_LINES)..].join("\n"),
        command: step.reproduce.clone().unwrap_or_default(),
    }
}

/// Returns the variable `notification` of the template. All fields are always set, so that templates need no conditions.
fn notification_variable(
    run: &SoakRun,
    notification: &Notification,
    step: &FailedStep,
    recurrence: Option<&Recurrence>,
) -> Value {
    let Notification { id, kind, at, severity, reason, message, subject, record, omitted, released_at: _ } =
        notification;
    let FailedStep { name, log, command } = step;
    let message = recurrence.map_or_else(|| message.clone(), |it| format!("{message}; {}", it.describe()));
    let (message, log) = (&text::without_colors(&message), &text::without_colors(log));
    let search = &recurrence.and_then(|it| it.search.clone()).unwrap_or_default();
    let (findings, warnings) = findings(run, notification);
    let plan = run.status.as_ref().and_then(|status| status.test_plan.as_ref());
    let (is_test, workload) = (plan.is_some(), plan.map_or_default(|plan| plan.workload_ref.to_string()));
    let run = format!(
        "{}/{}",
        run.metadata.namespace.as_deref().unwrap_or_default(),
        run.metadata.name.as_deref().unwrap_or_default()
    );
    let mut lines = vec![format!("SoakRun {run}: {message}")];
    if is_test {
        lines.push(format!("Workload: {workload}"));
    }
    if *omitted > 0 {
        lines.push(format!("Similar notifications that were omitted: {omitted}"));
    }
    let errors: Vec<&Finding> = findings.iter().filter(|finding| !finding.kind.is_gap()).collect();
    lines.extend(errors.iter().take(MAX_FINDINGS).map(|finding| describe_finding("Finding", finding)));
    let obstacles = findings.iter().filter(|gap| is_test && errors.is_empty() && gap.kind.prevents_success());
    lines.extend(obstacles.take(MAX_FINDINGS).map(|gap| describe_finding("Inconclusive", gap)));
    if !warnings.is_empty() {
        lines.push(format!("Warnings: {}", warnings.len()));
    }
    lines.extend(warnings.iter().take(MAX_FINDINGS).map(|warning| describe_finding("Warning", warning)));
    for (title, value) in
        [("Step: ", name), ("Log:\n", log), ("Reproduce: ", command), ("Find the first bad value: ", search)]
    {
        if !value.is_empty() {
            lines.push(format!("{title}{value}"));
        }
    }
    let text = lines.join("\n");
    let escaped = escape_for_chat(&text);
    json!({
        "id": id, "type": kind.as_str(), "time": format_time(*at), "severity": severity.as_str(), "subject": subject,
        "cycle": record.map_or(0, |record| record.cycle), "step": name, "reason": reason, "message": message,
        "workload": workload, "log": log, "command": command, "omitted": omitted, "text": text, "escapedText": escaped,
        "findings": findings.iter().map(finding_variable).collect::<Vec<_>>(),
        "warnings": warnings.iter().map(finding_variable).collect::<Vec<_>>(),
    })
}

/// Returns the findings and gaps, and the warnings, for a notification about a failed cycle or a verdict.
fn findings<'a>(run: &'a SoakRun, notification: &Notification) -> (&'a [Finding], &'a [Finding]) {
    match (&run.status, notification.kind) {
        (Some(status), NotificationKind::CycleFailed | NotificationKind::RunFinished) => {
            (&status.findings, &status.warnings)
        }
        _ => (&[], &[]),
    }
}

/// Returns the lines that the terminal has for a finding.
fn describe_finding(level: &str, Finding { id, message, details, fix, skip, repeat, .. }: &Finding) -> String {
    let labeled =
        [("Note", details.first()), ("Fix", Some(fix)), ("Allow", skip.as_ref()), ("Repeat", repeat.as_ref())];
    let lines = labeled.into_iter().filter_map(|(label, text)| Some(format!("{label}: {}", text?)));
    [format!("{level} {id}: {}", text::cut(message, text::MESSAGE))]
        .into_iter()
        .chain(lines)
        .collect::<Vec<_>>()
        .join("\n")
}

fn finding_variable(Finding { id, kind, message, fix, skip, repeat, .. }: &Finding) -> Value {
    let [skip, repeat] = [skip, repeat].map(|text| text.as_deref().unwrap_or_default());
    json!({"id": id, "kind": kind, "gap": kind.is_gap(), "message": message, "fix": fix, "skip": skip, "repeat": repeat})
}

/// Escapes a text for Slack, which would turn `<!channel>` in a log into a mention.
fn escape_for_chat(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

fn format_time(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::Millis, true)
}

/// Returns an event in the JSON format of `CloudEvents` 1.0.
fn cloud_event(run: &SoakRun, notification: &Notification, mut data: Value) -> Value {
    let metadata = &run.metadata;
    let (name, namespace) =
        (metadata.name.as_deref().unwrap_or_default(), metadata.namespace.as_deref().unwrap_or_default());
    let uid = metadata.uid.as_deref().unwrap_or_default();
    data["run"] = json!({"name": name, "namespace": namespace, "uid": uid});
    json!({
        "specversion": "1.0",
        "id": format!("{uid}-{}", notification.id),
        "source": format!("/apis/{GROUP}/{VERSION}/namespaces/{namespace}/soakruns/{name}"),
        "type": format!("dev.soak.run.{}", notification.kind.as_str()),
        "time": format_time(notification.at),
        "datacontenttype": "application/json",
        "data": data,
    })
}

/// Returns the alerts for Alertmanager. An alert with the same labels and an end time in the past ends an earlier one.
fn alerts(run: &SoakRun, notification: &Notification, variable: &Value) -> Value {
    let alert = |name: &str, severity: Severity, end: DateTime<Utc>| {
        let mut labels: BTreeMap<&str, String> = BTreeMap::from([
            ("alertname", name.to_owned()),
            ("severity", severity.as_str().to_lowercase()),
            ("namespace", run.metadata.namespace.clone().unwrap_or_default()),
            ("run", run.metadata.name.clone().unwrap_or_default()),
        ]);
        if !notification.subject.is_empty() {
            labels.insert("subject", notification.subject.clone());
        }
        let mut alert = json!({"labels": labels, "endsAt": format_time(end)});
        if end > notification.at {
            alert["startsAt"] = json!(format_time(notification.at));
            alert["annotations"] = json!({"summary": variable["message"], "description": variable["text"]});
        }
        alert
    };
    let failing = |end| alert("SoakCycleFailed", Severity::Warning, end);
    let Notification { severity, at, .. } = *notification;
    let end = notification.alert_end().unwrap_or_else(|| clock::now().max(at) + UNREPEATED_ALERT_DURATION);
    match notification.kind {
        NotificationKind::CycleFailed | NotificationKind::Recovered => json!([failing(end)]),
        NotificationKind::AlertFiring => json!([alert("SoakAlertFiring", severity, end)]),
        NotificationKind::FaultNotReverted => json!([alert("SoakFaultNotReverted", severity, end)]),
        // A successful run is no reason for an alert.
        NotificationKind::RunFinished if severity == Severity::Info => json!([failing(at)]),
        NotificationKind::RunFinished => json!([failing(at), alert("SoakRunUnsuccessful", severity, end)]),
    }
}

#[cfg(test)]
mod tests;
