//! Schedules: creation of runs, concurrency policies, history limits and errors.
//!
//! The tests make the operator process a missed time of a yearly schedule, so they don't wait for the clock.

use std::sync::LazyLock;

use chrono::{DateTime, Datelike, NaiveTime, TimeDelta, Utc};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams, Patch, PatchParams},
};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, plugin, wait_for};
use soak_api::{Condition, ConditionStatus, SoakRun, SoakSchedule, checkpoint::RunPhase, status::condition};

/// Returns the template of a run that waits for its verdict in a ConfigMap.
fn run_template() -> Value {
    json!({
        "metadata": {"labels": {"suite": "words"}},
        "spec": {
            "serviceAccountName": "soak", "cycles": 1,
            "phases": [{"name": "p", "steps": [{"name": "s", "wait": {
                "objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "verdict"},
                "successCondition": "object != null && object.data.verdict == 'good'",
                "failureCondition": "object != null && object.data.verdict == 'bad'",
            }}]}],
        },
    })
}

fn schedule(name: &str, spec: &Value) -> Value {
    let mut all = json!({"schedule": "@yearly", "serviceAccountName": "scheduler", "runTemplate": run_template()});
    all.as_object_mut().unwrap().extend(spec.as_object().unwrap().clone());
    json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "metadata": {"name": name}, "spec": all})
}

/// Creates a namespace with a service account `scheduler` that can create runs, and allows `soak` to read ConfigMaps.
async fn namespace() -> Namespace {
    let namespace = Namespace::create("schedules").await;
    namespace
        .allow("maps", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "list", "watch"]}]))
        .await;
    let rules = json!([{"apiGroups": ["soak.dev"], "resources": ["soakruns"], "verbs": ["create", "patch", "delete"]}]);
    namespace.create_account("scheduler", rules).await;
    namespace
}

fn schedules(namespace: &Namespace) -> Api<SoakSchedule> {
    Api::namespaced(namespace.client.clone(), &namespace.name)
}

fn ready(schedule: &SoakSchedule) -> Option<&Condition> {
    condition::find(&schedule.status.as_ref()?.conditions, "Ready")
}

async fn wait_until(
    namespace: &Namespace,
    name: &str,
    expected: &str,
    condition: impl Fn(&SoakSchedule) -> bool,
) -> SoakSchedule {
    let schedules = schedules(namespace);
    wait_for(&format!("schedule {name}: {expected}"), || async {
        schedules.get(name).await.ok().filter(|it| condition(it))
    })
    .await
}

async fn wait_for_reason(namespace: &Namespace, name: &str, reason: &str) -> Condition {
    let found = wait_until(namespace, name, reason, |it| {
        ready(it)
            .is_some_and(|ready| ready.reason == reason && Some(ready.observed_generation) == it.metadata.generation)
    })
    .await;
    ready(&found).unwrap().clone()
}

async fn change_nightly(namespace: &Namespace, spec: Value) {
    let patch = Patch::Merge(json!({"spec": spec}));
    schedules(namespace).patch("nightly", &PatchParams::default(), &patch).await.unwrap();
}

/// Returns the start of one of the last days. The first of them was a week before the test.
fn midnight(day: u32) -> DateTime<Utc> {
    static TODAY: LazyLock<DateTime<Utc>> = LazyLock::new(|| Utc::now().with_time(NaiveTime::MIN).unwrap());
    *TODAY - TimeDelta::days(8 - i64::from(day))
}

/// Makes the schedule process this day as a missed time.
async fn simulate_missed_time(namespace: &Namespace, day: u32) {
    let scheduled_at = midnight(day);
    let expression = format!("0 0 {} {} *", scheduled_at.day(), scheduled_at.month());
    change_nightly(namespace, json!({"schedule": expression})).await;
    let is_observed =
        |it: &SoakSchedule| it.status.as_ref().is_some_and(|status| status.observed_schedule.starts_with(&expression));
    wait_until(namespace, "nightly", "the new schedule is observed", is_observed).await;
    let past = Patch::Merge(json!({"status": {"lastProcessedTime": scheduled_at -  TimeDelta::hours(1)}}));
    schedules(namespace).patch_status("nightly", &PatchParams::default(), &past).await.unwrap();
}

fn run_name(day: u32) -> String {
    midnight(day).format("nightly-%Y%m%d0000").to_string()
}

async fn set_verdict(namespace: &Namespace, verdict: &str) {
    namespace
        .apply(
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "verdict"}, "data": {"verdict": verdict}}),
        )
        .await;
}

async fn run_names(namespace: &Namespace) -> Vec<String> {
    let mut names: Vec<String> =
        namespace.runs().list(&ListParams::default()).await.unwrap().iter().map(ResourceExt::name_any).collect();
    names.sort();
    names
}

async fn wait_for_runs(namespace: &Namespace, expected: &[String]) {
    let expected = expected.to_vec();
    wait_for(&format!("runs {expected:?}"), || async { (run_names(namespace).await == expected).then_some(()) }).await;
}

fn is_running(run: &SoakRun) -> bool {
    run.status.as_ref().is_some_and(|status| status.phase == RunPhase::Running)
}

async fn wait_until_running(namespace: &Namespace, run: &str) {
    wait_for(run, || async { namespace.runs().get_opt(run).await.unwrap() }).await;
    namespace.wait_until(run, "started", is_running).await;
}

#[tokio::test]
async fn schedule_follows_concurrency_policy_and_history_limits() {
    let namespace = namespace().await;
    let operator = Operator::start(&namespace);
    set_verdict(&namespace, "hold").await;
    let limits = json!({"successfulRunsHistoryLimit": 1, "failedRunsHistoryLimit": 1});
    namespace.apply(schedule("nightly", &limits)).await;
    wait_for_reason(&namespace, "nightly", "Scheduled").await;
    assert!(run_names(&namespace).await.is_empty(), "a schedule ignores times before its creation");

    simulate_missed_time(&namespace, 1).await;
    wait_until_running(&namespace, &run_name(1)).await;
    let run = namespace.runs().get(&run_name(1)).await.unwrap();
    assert_eq!((&run.labels()["soak.dev/schedule"][..], &run.labels()["suite"][..]), ("nightly", "words"));
    assert_eq!(run.annotations()["soak.dev/scheduled-at"], midnight(1).format("%FT00:00:00Z").to_string());
    let owner = &run.owner_references()[0];
    assert_eq!((owner.controller, owner.block_owner_deletion), (Some(true), None));
    let creates = |it: &ManagedFieldsEntry| it.manager.as_deref() == Some("soak-run") && it.subresource.is_none();
    assert!(run.managed_fields().iter().any(creates), "the run has the field manager of specs");
    operator.kill();
    let operator = Operator::start(&namespace);

    simulate_missed_time(&namespace, 2).await;
    let waiting = wait_for_reason(&namespace, "nightly", "WaitingForRun").await;
    assert!(waiting.message.ends_with(&format!("is waiting for {} to finish", run_name(1))), "{}", waiting.message);
    assert_eq!(run_names(&namespace).await, [run_name(1)]);
    set_verdict(&namespace, "good").await;
    wait_for_runs(&namespace, &[run_name(2)]).await;
    let good = wait_until(&namespace, "nightly", "two successful runs", |it| {
        it.status.as_ref().unwrap().last_run.as_ref().is_some_and(|run| run.name == run_name(2))
    })
    .await;
    assert!(good.status.unwrap().last_successful_time.is_some());

    set_verdict(&namespace, "bad").await;
    simulate_missed_time(&namespace, 3).await;
    let failed =
        wait_until(&namespace, "nightly", "a failed run", |it| it.status.as_ref().unwrap().consecutive_failures == 1)
            .await;
    assert_eq!(failed.status.unwrap().last_run.unwrap().verdict, RunPhase::Failed);
    wait_for_runs(&namespace, &[run_name(2), run_name(3)]).await;
    set_verdict(&namespace, "hold").await;
    let triggered = plugin(&namespace, &["trigger", "nightly", "--name", "manual"]);
    assert_eq!(String::from_utf8_lossy(&triggered.stdout), "soakrun.soak.dev/manual created\n", "{triggered:?}");
    wait_until(&namespace, "nightly", "the manual run", |it| {
        it.status.as_ref().unwrap().active.iter().any(|run| run.name == "manual")
    })
    .await;
    set_verdict(&namespace, "bad").await;
    wait_until(&namespace, "nightly", "two failed runs", |it| it.status.as_ref().unwrap().consecutive_failures == 2)
        .await;
    // The manual run is newer than the failed run of the third day.
    wait_for_runs(&namespace, &["manual".to_owned(), run_name(2)]).await;

    set_verdict(&namespace, "hold").await;
    change_nightly(&namespace, json!({"concurrencyPolicy": "Replace", "failedRunsHistoryLimit": 3})).await;
    simulate_missed_time(&namespace, 4).await;
    wait_until_running(&namespace, &run_name(4)).await;
    simulate_missed_time(&namespace, 5).await;
    let replaced = namespace.wait_until_finished(&run_name(4)).await;
    assert_eq!(replaced.status.unwrap().phase, RunPhase::Aborted);
    wait_until_running(&namespace, &run_name(5)).await;
    let status =
        wait_until(&namespace, "nightly", "one active run", |it| it.status.as_ref().unwrap().active_count == 1).await;
    assert_eq!(status.status.unwrap().active[0].name, run_name(5));

    schedules(&namespace).delete("nightly", &DeleteParams::default()).await.unwrap();
    wait_for_runs(&namespace, &[]).await;
    assert!(!operator.read_log().contains("panicked"), "{}", operator.log.display());
    namespace.delete().await;
}

#[tokio::test]
async fn invalid_schedule_has_clear_reason_and_does_not_affect_others() {
    let namespace = namespace().await;
    for name in ["unprivileged", "creator"] {
        namespace.apply(json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}})).await;
    }
    let create_error = |spec: Value| {
        let object = serde_json::from_value::<SoakSchedule>(schedule("rejected", &spec)).unwrap();
        let schedules = schedules(&namespace);
        async move { schedules.create(&kube::api::PostParams::default(), &object).await.unwrap_err().to_string() }
    };
    let message = create_error(json!({"schedule": "0 0 2 * * *"})).await;
    assert!(message.contains("must have five fields"), "{message}");
    let message = create_error(json!({"startingDeadline": "1s"})).await;
    assert!(message.contains("must be at least 10s"), "{message}");

    let _operator = Operator::start(&namespace);
    let with = |change: Value| {
        let mut template = run_template();
        template["spec"].as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
        json!({"runTemplate": template})
    };
    let mut bad_expression = run_template();
    bad_expression["spec"]["phases"][0]["steps"][0]["wait"]["successCondition"] = "object.".into();
    let cases = [
        ("minute", json!({"schedule": "61 * * * *"}), "InvalidSchedule", "`61 * * * *` is invalid"),
        ("never", json!({"schedule": "0 0 30 2 *"}), "InvalidSchedule", "never matches a date"),
        ("zone", json!({"timeZone": "Europe/Berln"}), "InvalidSchedule", "use a name such as Europe/Berlin"),
        ("type", with(json!({"cycles": "many"})), "InvalidSpec", "spec.cycles"),
        (
            "field",
            with(json!({"cyles": 2})),
            "InvalidSpec",
            "spec.runTemplate.spec.cyles: unknown field; must be one of",
        ),
        ("rule", with(json!({"phases": []})), "InvalidSpec", "phases or templateRef is required"),
        ("expression", json!({"runTemplate": bad_expression}), "InvalidSpec", "successCondition"),
        ("template", with(json!({"templateRef": {"name": "gone"}})), "NotFound", "SoakTemplate gone does not exist"),
        (
            "permissions",
            json!({"serviceAccountName": "unprivileged"}),
            "PermissionDenied",
            "/unprivileged cannot create soakruns.soak.dev",
        ),
    ];
    for (name, spec, ..) in &cases {
        namespace.apply(schedule(name, spec)).await;
    }
    namespace.apply(schedule("good", &json!({}))).await;
    wait_for_reason(&namespace, "good", "Scheduled").await;
    for (name, _, reason, message) in &cases {
        let ready = wait_for_reason(&namespace, name, reason).await;
        assert_eq!(ready.status, ConditionStatus::False, "{name}");
        assert!(ready.message.contains(message), "{name}: {}", ready.message);
    }
    assert!(run_names(&namespace).await.is_empty(), "validation creates no runs");

    // The operator notices new permissions without a change of the schedule.
    namespace.bind_role("unprivileged", "scheduler", "unprivileged").await;
    wait_for_reason(&namespace, "permissions", "Scheduled").await;
    namespace.apply(schedule("type", &json!({}))).await;
    wait_for_reason(&namespace, "type", "Scheduled").await;
    namespace.delete().await;
}

#[tokio::test]
async fn schedules_in_documentation_and_examples_are_valid() {
    let namespace = namespace().await;
    let guide = include_str!("../../docs/how-to/run-every-night.md");
    let guide = guide.split("```yaml\n").nth(1).unwrap().split("```").next().unwrap();
    let example = include_str!("../../examples/hub-switchover/nightly.yaml").split("---\n").next().unwrap();
    for text in [guide, example] {
        let mut object: Value = serde_yaml_ng::from_str(text).unwrap();
        object["metadata"]["namespace"] = namespace.name.clone().into();
        let send = async |plural: &str, object: &Value| {
            let uri = format!(
                "/apis/soak.dev/v1alpha1/namespaces/{}/{plural}?fieldValidation=Strict&dryRun=All",
                namespace.name
            );
            let request = http::Request::post(uri).body(serde_json::to_vec(object).unwrap()).unwrap();
            namespace.client.request::<Value>(request).await.unwrap()
        };
        send("soakschedules", &object).await;
        let mut schedule: SoakSchedule = serde_json::from_value(object).unwrap();
        schedule.spec = soak_generator::fleet::with_any_workload(schedule.spec).unwrap();
        schedule.metadata.uid = Some("00000000-0000-0000-0000-000000000000".into());
        send("soakruns", &schedule.run("created", None)).await;
    }
    namespace.delete().await;
}
