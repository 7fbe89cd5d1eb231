//! Aborts all searches, runs and injections, so that the operator can be uninstalled without leaving faults or finalizers behind.

use std::{borrow::Cow, time::Duration};

use chrono::{DateTime, TimeDelta, Utc};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{
    Api, Client, Resource, ResourceExt,
    api::{ApiResource, DynamicObject, ListParams, Patch, PatchParams},
    core::DynamicResourceScope,
};
use serde::Deserialize;
use serde_json::json;
use tokio::time::Instant;

use crate::controller::watched::metadata;
use soak_api::{
    Condition, ConditionStatus, FailureInjection, Reason, SoakRun, SoakSchedule, SoakSearch,
    names::{FINALIZER, OPERATOR_FIELD_MANAGER, condition_type},
    status::condition,
};
use soak_limits::clock;
use soak_net::cluster::pages::Pages;

/// Time between two checks of the remaining objects.
const INTERVAL: Duration = Duration::from_secs(1);
/// Time that Helm needs to delete the operator. If a schedule created a run in this time, the run would never finish.
const DELETION: TimeDelta = TimeDelta::seconds(15);

/// Required time without an active run or injection. A pipeline can create its next run when the previous one has ended.
const QUIET_TIME: Duration = Duration::from_secs(15);

/// Run, injection, schedule or search. Users write the other fields, which can be large, invalid or deeply nested. The metadata has no managed
/// fields, because these repeat the nesting of the spec.
#[derive(Clone, Debug, Deserialize)]
struct Item {
    #[serde(deserialize_with = "metadata::metadata")]
    metadata: ObjectMeta,
    #[serde(default)]
    spec: SpecFields,
    status: Option<StatusFields>,
}

impl Resource for Item {
    type DynamicType = ApiResource;
    type Scope = DynamicResourceScope;

    fn kind(resource: &ApiResource) -> Cow<'_, str> {
        DynamicObject::kind(resource)
    }

    fn group(resource: &ApiResource) -> Cow<'_, str> {
        DynamicObject::group(resource)
    }

    fn version(resource: &ApiResource) -> Cow<'_, str> {
        DynamicObject::version(resource)
    }

    fn plural(resource: &ApiResource) -> Cow<'_, str> {
        DynamicObject::plural(resource)
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

/// Fields of the spec that are needed here.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct SpecFields {
    abort: bool,
    suspend: bool,
}

/// Fields of the status that are needed here.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct StatusFields {
    phase: String,
    reason: Reason,
    message: String,
    finished_at: Option<String>,
    next_schedule_time: Option<DateTime<Utc>>,
    conditions: Vec<Condition>,
}

/// Reason why the operator must not be uninstalled yet.
#[derive(Debug, thiserror::Error)]
pub enum AbortError {
    #[error("these runs and injections did not finish within {} s:\n  {}", .timeout.as_secs(), .remaining.join("\n  "))]
    Unfinished { timeout: Duration, remaining: Vec<String> },
    #[error(
        "these injections have left their faults behind:\n  {}\nrestore the old values from status.journal of each injection, delete the \
         injection, and repeat the command",
        .injections.join("\n  ")
    )]
    LeftBehind { injections: Vec<String> },
}

/// Descriptions of the objects that prevent the uninstallation.
#[derive(Default)]
struct Obstacles {
    /// Objects for which it is worth waiting.
    remaining: Vec<String>,
    /// Injections whose faults only a user can revert.
    left_behind: Vec<String>,
}

/// Aborts all searches, runs and injections of one namespace, or of all namespaces, and waits until the operator has finished them and no
/// schedule is about to create a run.
///
/// # Errors
///
/// Returns the remaining objects if they don't finish within `timeout`, or else the injections that have left their faults behind.
pub async fn abort_all(client: &Client, namespace: Option<&str>, timeout: Duration) -> Result<(), AbortError> {
    let deadline = Instant::now() + timeout;
    let mut quiet_at = Instant::now() + QUIET_TIME;
    loop {
        let mut obstacles = Obstacles::default();
        // Searches create runs, and runs create injections.
        let kinds = [
            ApiResource::erase::<SoakSearch>(&()),
            ApiResource::erase::<SoakRun>(&()),
            ApiResource::erase::<FailureInjection>(&()),
            ApiResource::erase::<SoakSchedule>(&()),
        ];
        for kind in kinds {
            if let Err(error) = abort_kind(client, namespace, &kind, &mut obstacles).await {
                obstacles.remaining.push(format!("failed to list {}.{}: {error}", kind.plural, kind.group));
            }
        }
        let Obstacles { remaining, left_behind } = obstacles;
        let now = Instant::now();
        if !remaining.is_empty() {
            if now >= deadline {
                return Err(AbortError::Unfinished { timeout, remaining });
            }
            quiet_at = now + QUIET_TIME;
        } else if !left_behind.is_empty() {
            return Err(AbortError::LeftBehind { injections: left_behind });
        } else if now >= quiet_at {
            return Ok(());
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Aborts the searches, runs or injections, and adds those that have not finished to `remaining`. For schedules, adds those that
/// are about to create a run. They are not suspended, because they would remain suspended after the next installation.
async fn abort_kind(
    client: &Client,
    namespace: Option<&str>,
    kind: &ApiResource,
    Obstacles { remaining, left_behind }: &mut Obstacles,
) -> kube::Result<()> {
    let all: Api<Item> = match namespace {
        Some(namespace) => Api::namespaced_with(client.clone(), namespace, kind),
        None => Api::all_with(client.clone(), kind),
    };
    let mut pages = Pages::new(&all, ListParams::default(), usize::MAX);
    loop {
        let page = match pages.next().await {
            // Without the CRD, no objects exist.
            Err(kube::Error::Api(status)) if status.code == 404 => return Ok(()),
            result => result?,
        };
        let Some(page) = page else { return Ok(()) };
        for object in &page {
            let (namespace, name) = (object.namespace().unwrap_or_default(), object.name_any());
            let title = format!("{} {namespace}/{name}", kind.kind);
            if kind.kind == SoakSchedule::kind(&()) {
                if is_due(object) {
                    remaining.push(format!("{title}: a run is due"));
                }
            } else if needs_abort(object, kind) {
                println!("aborting {title}");
                let one: Api<Item> = Api::namespaced_with(client.clone(), &namespace, kind);
                let abort = Patch::Merge(json!({"spec": {"abort": true}}));
                match one.patch(&name, &PatchParams::apply(OPERATOR_FIELD_MANAGER), &abort).await {
                    Ok(_) => remaining.push(title),
                    Err(error) => remaining.push(format!("{title}: failed to abort it: {error}")),
                }
            } else if has_finalizer(object) {
                let StatusFields { phase, message, .. } = object.status.clone().unwrap_or_default();
                remaining.push(format!("{title}: {phase}: {message}"));
            } else if kind.kind == FailureInjection::kind(&())
                && let Some(status) = object.status.as_ref().filter(|status| status.reason == Reason::LeftBehind)
            {
                left_behind.push(format!("{title}: {}", status.message));
            }
        }
    }
}

/// Returns whether a schedule creates a run now or soon.
fn is_due(schedule: &Item) -> bool {
    let status = schedule.status.clone().unwrap_or_default();
    let ready = condition::find(&status.conditions, condition_type::READY);
    schedule.metadata.deletion_timestamp.is_none()
        && !schedule.spec.suspend
        && ready.is_none_or(|it| it.status != ConditionStatus::False)
        && status.next_schedule_time.is_some_and(|next| next <= clock::now() + DELETION)
}

/// Returns whether an object would continue if it were not aborted. A deleted object finishes without being aborted. A finished run keeps
/// its finalizer while it waits for the receiver of its notifications.
fn needs_abort(object: &Item, kind: &ApiResource) -> bool {
    let is_active = object.status.as_ref().is_none_or(|status| status.finished_at.is_none());
    let may_notify = kind.kind == SoakRun::kind(&()) && has_finalizer(object);
    !object.spec.abort && object.metadata.deletion_timestamp.is_none() && (is_active || may_notify)
}

fn has_finalizer(object: &Item) -> bool {
    object.finalizers().iter().any(|it| it == FINALIZER)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use http::{Method, Request, Response};
    use kube::client::Body;
    use parking_lot::Mutex;
    use serde_json::Value;

    use super::*;

    fn injection(name: &str, status: &Value) -> Value {
        json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection",
            "metadata": {"name": name, "namespace": "team", "finalizers": [FINALIZER]},
            "spec": {}, "status": status,
        })
    }

    /// Returns a client of a cluster that has these objects, and no CRDs of other kinds. `operator` changes an object at each list
    /// request, as a running operator would.
    fn cluster(
        objects: Vec<Value>,
        operator: impl Fn(&mut Value) + Send + Sync + 'static,
    ) -> (Client, Arc<Mutex<Vec<String>>>) {
        let patched = Arc::new(Mutex::new(Vec::new()));
        let (log, operator) = (patched.clone(), Arc::new(operator));
        let objects = Arc::new(Mutex::new(objects));
        let service = tower::service_fn(move |request: Request<Body>| {
            let path = request.uri().path().to_owned();
            let mut objects = objects.lock();
            let kind = |object: &Value| object["kind"].as_str().unwrap().to_owned();
            let is_asked = |object: &Value| path.contains(&format!("/{}", kind(object).to_lowercase()));
            let mut asked: Vec<&mut Value> = objects.iter_mut().filter(|it| is_asked(it)).collect();
            let (code, answer) = if asked.is_empty() {
                (
                    404,
                    json!({"kind": "Status", "status": "Failure", "code": 404, "reason": "NotFound", "message": "", "metadata": {}}),
                )
            } else if request.method() == Method::PATCH {
                let name = path.rsplit('/').next().unwrap().to_owned();
                let object = asked.iter_mut().find(|it| it["metadata"]["name"] == *name).unwrap();
                object["spec"]["abort"] = json!(true);
                log.lock().push(name);
                (200, object.clone())
            } else {
                let items: Vec<Value> = asked.iter().map(|it| (**it).clone()).collect();
                for object in &mut asked {
                    operator(object);
                }
                let kind = format!("{}List", kind(&items[0]));
                (200, json!({"apiVersion": "soak.dev/v1alpha1", "kind": kind, "metadata": {}, "items": items}))
            };
            let body = Body::from(serde_json::to_vec(&answer).unwrap());
            std::future::ready(Ok::<_, tower::BoxError>(Response::builder().status(code).body(body).unwrap()))
        });
        (Client::new(service, "default"), patched)
    }

    #[tokio::test(start_paused = true)]
    async fn abort_all_waits_until_finalizers_are_removed() {
        let finished = injection("finished", &json!({"phase": "Recovered", "finishedAt": "2026-12-01T00:00:00Z"}));
        let mut active = injection("active", &json!({"phase": "Injected"}));
        // The parser of serde_json accepts only 127 levels.
        let nested = (0..130).fold(json!(1), |inner, _| json!({"f:a": inner}));
        active["metadata"]["managedFields"] = json!([{"manager": "kubectl", "fieldsV1": nested}]);
        active["spec"] = json!({"patch": {"patch": nested}});
        let (client, patched) = cluster(vec![finished, active], |injection| {
            if injection["spec"]["abort"] == true || !injection["status"]["finishedAt"].is_null() {
                injection["metadata"]["finalizers"] = json!([]);
            }
        });
        abort_all(&client, None, Duration::from_secs(10)).await.unwrap();
        assert_eq!(*patched.lock(), ["active"]);
    }

    #[tokio::test(start_paused = true)]
    async fn abort_all_aborts_only_active_searches() {
        let search = |name: &str, status: Value| json!({"kind": "SoakSearch", "metadata": {"name": name, "namespace": "team"}, "status": status});
        let finished = search("finished", json!({"phase": "Succeeded", "finishedAt": "2026-12-01T00:00:00Z"}));
        let (client, patched) = cluster(vec![finished, search("active", json!({"phase": "Running"}))], |_| {});
        abort_all(&client, None, Duration::from_secs(10)).await.unwrap();
        assert_eq!(*patched.lock(), ["active"]);
    }

    #[tokio::test(start_paused = true)]
    async fn abort_all_does_not_wait_for_receiver_of_notifications() {
        let mut run = injection("notifying", &json!({"phase": "Failed", "finishedAt": "2026-12-01T00:00:00Z"}));
        run["kind"] = json!("SoakRun");
        let (client, patched) = cluster(vec![run], |run| {
            if run["spec"]["abort"] == true {
                run["metadata"]["finalizers"] = json!([]);
            }
        });
        abort_all(&client, None, Duration::from_secs(10)).await.unwrap();
        assert_eq!(*patched.lock(), ["notifying"]);
    }

    #[tokio::test(start_paused = true)]
    async fn abort_all_names_remaining_objects_when_no_operator_runs() {
        let active = injection("left", &json!({"phase": "Reverting", "message": "no connection"}));
        let (client, _) = cluster(vec![active], |_| {});
        let error = abort_all(&client, Some("team"), Duration::from_secs(10)).await.unwrap_err().to_string();
        assert_eq!(
            error,
            "these runs and injections did not finish within 10 s:\n  FailureInjection team/left: Reverting: no connection"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn abort_all_waits_until_no_schedule_creates_a_run_soon() {
        let schedule = |name: &str, seconds: i64, ready: &str| {
            json!({
                "apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "metadata": {"name": name, "namespace": "team"},
                "spec": {"schedule": "* * * * *", "serviceAccountName": "soak", "runTemplate": {"spec": {}}},
                "status": {
                    "nextScheduleTime": clock::now() + TimeDelta::seconds(seconds),
                    "conditions": [{"type": "Ready", "status": ready, "reason": "x", "message": "", "lastTransitionTime": clock::now()}],
                },
            })
        };
        let schedules =
            vec![schedule("due", 5, "True"), schedule("later", 50, "True"), schedule("broken", -600, "False")];
        let (client, _) = cluster(schedules.clone(), |_| {});
        let error = abort_all(&client, None, Duration::from_secs(3)).await.unwrap_err().to_string();
        assert!(error.contains("SoakSchedule team/due: a run is due"), "{error}");
        assert!(!error.contains("later") && !error.contains("broken"), "{error}");
        let (client, patched) = cluster(schedules, |schedule| {
            schedule["status"]["nextScheduleTime"] = json!(clock::now() + TimeDelta::minutes(1));
        });
        abort_all(&client, None, Duration::from_secs(3)).await.unwrap();
        assert!(patched.lock().is_empty(), "schedules continue after the next installation");
    }

    #[tokio::test(start_paused = true)]
    async fn abort_all_fails_while_client_keeps_creating_injections() {
        let start = Instant::now();
        let (client, _) = cluster(vec![injection("next", &json!({}))], move |object| {
            if start.elapsed().as_secs().is_multiple_of(10) {
                *object = injection("next", &json!({}));
            } else if object["spec"]["abort"] == true {
                object["metadata"]["finalizers"] = json!([]);
            }
        });
        assert!(abort_all(&client, None, Duration::from_mins(1)).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn abort_all_fails_and_names_injection_that_left_fault_behind() {
        let status = |reason: &str| json!({"phase": "Failed", "reason": reason, "message": "cause", "finishedAt": "2026-12-01T00:00:00Z"});
        let objects = vec![injection("left", &status("LeftBehind")), injection("reverted", &status("NotRecovered"))];
        let (client, _) = cluster(objects, |injection| injection["metadata"]["finalizers"] = json!([]));
        let error = abort_all(&client, None, Duration::from_mins(4)).await.unwrap_err().to_string();
        assert!(error.contains("FailureInjection team/left: cause\nrestore the old values"), "{error}");
        assert!(!error.contains("team/reverted"), "{error}");
    }
}
