//! Suspending, aborting, deleting and rerunning runs, failure policies, and the end of a run.

use std::{
    process::Command,
    time::{Duration, Instant},
};

use k8s_openapi::api::{
    core::v1::{self as k8s, ConfigMap, Pod},
    events::v1::Event,
    rbac::v1::RoleBinding,
};
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams, Patch, PatchParams},
};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, is_condition, is_running, kubeconfig, phase, script, step, wait_for};
use soak_api::{
    ConditionStatus, SoakRun,
    checkpoint::{RunPhase, StepState},
    names::label,
};

/// Condition that a run meets in one of its phases.
type Condition = fn(&SoakRun) -> bool;

/// Time after which a run gives up objects that it can't delete.
const RELEASE_LIMIT: Duration = Duration::from_mins(2);

/// How long a test waits to check that nothing happens.
const QUIET_PERIOD: Duration = Duration::from_secs(2);

/// Returns a step that runs for this time and stops on SIGTERM.
fn busy(seconds: u32) -> Value {
    script(&format!("trap 'exit 0' TERM; for i in $(seq {seconds}0); do sleep 0.1; done"))
}

/// Returns a run that stays in the phase with its name, so that a test can reach it there even on a slow machine. Its cleanup creates the
/// ConfigMap `cleaned-up-RUN`.
fn long(name: &str) -> Value {
    let seconds = |phase: &str, seconds: u32| if phase == name { seconds } else { 1 };
    json!({
        "cycles": 2,
        "cooldown": format!("{}s", seconds("cooldown", 600)),
        "setup": [{"name": "prepare", "pod": busy(seconds("setup", 600))}],
        "phases": [{"name": "work", "steps": [
            {"name": "load", "background": true, "pod": busy(600)},
            {"name": "one", "pod": busy(seconds("running", 600))},
        ]}],
        "cleanup": [
            {"name": "tidy", "pod": busy(seconds("cleanup", 10))},
            {"name": "report", "apply": {"deleteAfter": "Never", "manifest": {
                "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": format!("cleaned-up-{name}")}, "data": {"by": "cleanup"},
            }}},
        ],
    })
}

/// Returns the name of a run for each phase, and the condition that it meets there.
fn run_phases() -> [(&'static str, Condition); 4] {
    [
        ("setup", |run| is_running(run, "prepare")),
        ("running", |run| is_running(run, "load") && is_running(run, "one")),
        ("cooldown", |run| phase(run) == RunPhase::CoolingDown),
        ("cleanup", |run| is_running(run, "tidy")),
    ]
}

async fn namespace(prefix: &str) -> Namespace {
    let namespace = Namespace::create(prefix).await;
    let verbs = json!(["create", "get", "list", "watch", "patch", "delete"]);
    namespace.allow("soak-maps", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": verbs}])).await;
    namespace
}

fn maps(namespace: &Namespace) -> Api<ConfigMap> {
    Api::namespaced(namespace.client.clone(), &namespace.name)
}

async fn is_cleaned_up(namespace: &Namespace, run: &str) -> bool {
    maps(namespace).get_opt(&format!("cleaned-up-{run}")).await.unwrap().is_some()
}

/// Waits until a run has no pods.
async fn wait_until_pods_deleted(namespace: &Namespace, run: &str) {
    wait_for("the deletion of the pods", || async { pods_of(namespace, run).await.is_empty().then_some(()) }).await;
}

async fn pods_of(namespace: &Namespace, run: &str) -> Vec<Pod> {
    let selector = ListParams::default().labels(&format!("{}={run}", label::RUN));
    namespace.pods().list(&selector).await.unwrap().items
}

async fn wait_until_deleted(namespace: &Namespace, run: &str) {
    wait_for("the deletion of the run", || async { namespace.runs().get_opt(run).await.ok()?.is_none().then_some(()) })
        .await;
}

#[tokio::test]
async fn suspended_run_starts_no_steps() {
    let namespace = namespace("suspend").await;
    let _operator = Operator::start(&namespace);
    namespace
        .create_run(
            "suspended",
            json!({"phases": [{"name": "work", "steps": [
                {"name": "one", "pod": busy(15)},
                {"name": "two", "pod": busy(1)},
            ]}]}),
        )
        .await;
    namespace.wait_until("suspended", "started its first step", |run| is_running(run, "one")).await;
    namespace.patch_run("suspended", json!({"suspend": true})).await;
    let first_step_finished = |run: &SoakRun| {
        step(run, "one").is_some_and(|step| step.state == StepState::Succeeded)
            && run.status.as_ref().is_some_and(|status| status.suspended_at.is_some())
    };
    namespace.wait_until("suspended", "finished its first step", first_step_finished).await;
    tokio::time::sleep(QUIET_PERIOD).await;
    let run = namespace.runs().get("suspended").await.unwrap();
    assert_eq!(step(&run, "two").unwrap().attempt, 0, "{:#?}", run.status);
    let is_second_step = |pod: &&Pod| pod.labels().get(label::STEP).is_some_and(|step| step == "two");
    assert_eq!(pods_of(&namespace, "suspended").await.iter().filter(is_second_step).count(), 0);

    namespace.patch_run("suspended", json!({"suspend": false})).await;
    let run = namespace.wait_until_finished("suspended").await;
    assert_eq!(phase(&run), RunPhase::Succeeded);
    assert!(run.status.unwrap().suspended_milliseconds >= 2_000);
    namespace.delete().await;
}

#[tokio::test]
async fn aborted_run_cleans_up_in_every_phase() {
    let namespace = namespace("abort").await;
    let _operator = Operator::start(&namespace);
    for (name, _) in run_phases() {
        namespace.create_run(name, long(name)).await;
    }
    let abort = |(name, condition): (&'static str, Condition)| {
        let namespace = &namespace;
        async move {
            namespace.wait_until(name, "reached its phase", condition).await;
            namespace.patch_run(name, json!({"abort": true})).await;
            let run = namespace.wait_until_finished(name).await;
            let status = run.status.as_ref().unwrap();
            // An abort does not change the verdict of a run that already cleans up.
            let expected =
                if name == "cleanup" { (RunPhase::Succeeded, "CriteriaMet") } else { (RunPhase::Aborted, "Aborted") };
            assert_eq!((status.phase, status.reason.as_str()), expected, "{name}: {status:#?}");
            assert!(is_cleaned_up(namespace, name).await, "{name}");
            assert_eq!(namespace.records(&run, "summary").await.len(), 1, "{name}");
            wait_until_pods_deleted(namespace, name).await;
        }
    };
    futures::future::join_all(run_phases().map(abort)).await;
    namespace.delete().await;
}

#[tokio::test]
async fn rare_deleted_run_cleans_up_in_every_phase() {
    let namespace = namespace("delete").await;
    let _operator = Operator::start(&namespace);
    for (name, _) in run_phases() {
        namespace.create_run(name, long(name)).await;
    }
    let delete = |(name, condition): (&'static str, Condition)| {
        let namespace = &namespace;
        async move {
            namespace.wait_until(name, "reached its phase", condition).await;
            namespace.runs().delete(name, &DeleteParams::background()).await.unwrap();
            wait_until_deleted(namespace, name).await;
            assert!(is_cleaned_up(namespace, name).await, "{name}");
            wait_until_pods_deleted(namespace, name).await;
        }
    };
    futures::future::join_all(run_phases().map(delete)).await;
    namespace.delete().await;
}

#[tokio::test]
async fn undeletable_object_does_not_block_namespace_deletion() {
    let namespace = namespace("going").await;
    let _operator = Operator::start(&namespace);
    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "tracked"}});
    let steps = json!([
        {"name": "create", "apply": {"deleteAfter": "Run", "manifest": manifest}},
        {"name": "long", "sleep": {"duration": "1h"}},
    ]);
    namespace.create_run("tracking", json!({"phases": [{"name": "work", "steps": steps}]})).await;
    namespace
        .wait_until("tracking", "created its object", |run| {
            step(run, "long").is_some_and(|it| it.state == StepState::Active)
        })
        .await;
    // When a namespace is deleted, permissions can disappear before the objects that they are for.
    let bindings: Api<RoleBinding> = Api::namespaced(namespace.client.clone(), &namespace.name);
    bindings.delete("soak-maps", &DeleteParams::default()).await.unwrap();
    let (namespaces, name) = (Api::<k8s::Namespace>::all(namespace.client.clone()), namespace.name.clone());
    let start = Instant::now();
    namespace.request_deletion().await;
    wait_for("the deletion of the namespace", || async {
        namespaces.get_opt(&name).await.ok()?.is_none().then_some(())
    })
    .await;
    assert!(start.elapsed() < RELEASE_LIMIT, "the run kept its finalizer until the time limit");
}

#[tokio::test]
async fn pending_and_finished_runs_are_deleted_without_cleanup() {
    let namespace = namespace("delete").await;
    namespace.apply(json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "bare"}})).await;
    let _operator = Operator::start(&namespace);
    let mut unauthorized = long("waits");
    unauthorized["serviceAccountName"] = json!("bare");
    namespace.create_run("waits", unauthorized).await;
    namespace
        .create_run("ended", json!({"phases": [{"name": "work", "steps": [{"name": "one", "pod": busy(1)}]}]}))
        .await;
    let is_denied = |run: &SoakRun| run.status.as_ref().is_some_and(|status| status.reason == "PermissionDenied");
    namespace.wait_until("waits", "lacked permissions", is_denied).await;
    namespace.wait_until_finished("ended").await;
    for name in ["waits", "ended"] {
        namespace.runs().delete(name, &DeleteParams::background()).await.unwrap();
        wait_until_deleted(&namespace, name).await;
        wait_until_pods_deleted(&namespace, name).await;
    }
    assert!(!is_cleaned_up(&namespace, "waits").await, "a run without steps needs no cleanup");
    namespace.delete().await;
}

#[tokio::test]
async fn foreground_deletion_executes_cleanup() {
    let namespace = namespace("delete").await;
    let _operator = Operator::start(&namespace);
    let mut spec = long("running");
    let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "fixture"}});
    spec["mutex"] = json!({"name": "hubs"});
    spec["setup"] = json!([{"name": "create", "resource": {"manifest": manifest, "successCondition": "true"}}]);
    let gate = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "gate"});
    let wait = json!({"name": "gate", "wait": {"objectRef": gate, "successCondition": "object != null"}});
    spec["cleanup"].as_array_mut().unwrap().insert(0, wait);
    namespace.create_run("fore", spec).await;
    namespace.wait_until("fore", "started its steps", |run| is_running(run, "load") && is_running(run, "one")).await;
    namespace.runs().delete("fore", &DeleteParams::foreground()).await.unwrap();
    let is_in_cleanup = |run: &SoakRun| {
        let section = run.status.as_ref().and_then(|status| status.current_section.as_ref());
        section.is_some_and(|it| it.section == soak_api::checkpoint::SectionKind::Cleanup)
    };
    namespace.wait_until("fore", "started its cleanup", is_in_cleanup).await;
    let leases: Api<k8s_openapi::api::coordination::v1::Lease> =
        Api::namespaced(namespace.client.clone(), &namespace.name);
    assert!(leases.get_opt("soak-mutex-hubs").await.unwrap().is_some());
    assert!(maps(&namespace).get_opt("fixture").await.unwrap().is_some());
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "gate"}})).await;
    wait_until_deleted(&namespace, "fore").await;
    assert!(leases.get_opt("soak-mutex-hubs").await.unwrap().is_none());
    assert!(maps(&namespace).get_opt("fixture").await.unwrap().is_none());
    assert!(is_cleaned_up(&namespace, "running").await);
    wait_until_pods_deleted(&namespace, "fore").await;
    namespace.delete().await;
}

#[tokio::test]
async fn run_without_permissions_waits_for_them_or_abort() {
    let namespace = namespace("permissions").await;
    namespace.apply(json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "bare"}})).await;
    let _operator = Operator::start(&namespace);
    let spec =
        json!({"serviceAccountName": "bare", "phases": [{"name": "work", "steps": [{"name": "one", "pod": busy(1)}]}]});
    namespace.create_run("aborted", spec.clone()).await;
    namespace.create_run("waiting", spec).await;
    let is_denied = |run: &SoakRun| run.status.as_ref().is_some_and(|status| status.reason == "PermissionDenied");
    for name in ["aborted", "waiting"] {
        namespace.wait_until(name, "lacked permissions", is_denied).await;
    }
    namespace.patch_run("aborted", json!({"abort": true})).await;
    assert_eq!(phase(&namespace.wait_until_finished("aborted").await), RunPhase::Aborted);
    namespace.bind_role("bare", "soak-pods", "bare").await;
    assert_eq!(phase(&namespace.wait_until_finished("waiting").await), RunPhase::Succeeded);
    namespace.delete().await;
}

#[tokio::test]
async fn exceeded_failure_policy_fails_run() {
    let namespace = namespace("policy").await;
    let _operator = Operator::start(&namespace);
    let failing_in = |cycles: &str, policy: Value| {
        let step = script(&format!("case $SOAK_CYCLE in {cycles}) exit 3;; esac"));
        json!({"cycles": 6, "failurePolicy": policy, "phases": [{"name": "work", "steps": [{"name": "one", "pod": step}]}]})
    };
    namespace.create_run("first", failing_in("2", json!({"stopOnFailure": true}))).await;
    namespace.create_run("most", failing_in("1|3", json!({"maxFailures": 1}))).await;
    namespace.create_run("in-a-row", failing_in("1|3|4", json!({"maxConsecutiveFailures": 1}))).await;
    namespace.create_run("none", failing_in("5", json!({}))).await;
    for (name, reason, completed, failed) in [
        ("first", "FailurePolicyExceeded", 2, 1),
        ("most", "FailurePolicyExceeded", 3, 2),
        ("in-a-row", "FailurePolicyExceeded", 4, 3),
        ("none", "CriteriaNotMet", 6, 1),
    ] {
        let run = namespace.wait_until_finished(name).await;
        let status = run.status.as_ref().unwrap();
        assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, reason), "{name}: {status:#?}");
        assert_eq!((status.cycles.completed, status.cycles.failed), (completed, failed), "{name}");
        assert_eq!(namespace.records(&run, "cycle").await.len(), completed as usize, "{name}");
        assert!(is_condition(&run, "Succeeded", ConditionStatus::False), "{name}");
    }
    namespace.delete().await;
}

#[tokio::test]
async fn run_and_records_are_deleted_after_ttl() {
    let namespace = namespace("ttl").await;
    let _operator = Operator::start(&namespace);
    let spec =
        json!({"ttlAfterFinished": "15s", "phases": [{"name": "work", "steps": [{"name": "one", "pod": busy(1)}]}]});
    namespace.create_run("short", spec).await;
    let run = namespace.wait_until_finished("short").await;
    assert_eq!(namespace.records(&run, "cycle").await.len(), 1);
    wait_until_deleted(&namespace, "short").await;
    wait_for("the deletion of the records", || async {
        let selector = ListParams::default().labels(&format!("{}={}", label::RUN_UID, run.uid().unwrap()));
        maps(&namespace).list(&selector).await.ok()?.items.is_empty().then_some(())
    })
    .await;
    namespace.delete().await;
}

#[tokio::test]
async fn new_rerun_token_starts_attempt_with_new_records() {
    let namespace = namespace("rerun").await;
    let _operator = Operator::start(&namespace);
    let spec = |code: u32| json!({"cycles": 1, "phases": [{"name": "work", "steps": [{"name": "one", "pod": script(&format!("exit {code}"))}]}]});
    namespace.create_run("again", spec(1)).await;
    let first = namespace.wait_until_finished("again").await;
    assert_eq!((phase(&first), first.status.as_ref().unwrap().attempt), (RunPhase::Failed, 1));
    let mut second = spec(0);
    second["rerunToken"] = json!("two");
    second["cycles"] = json!(2);
    namespace.patch_run("again", second).await;
    let run = namespace
        .wait_until("again", "finished its second attempt", |run| {
            run.status.as_ref().is_some_and(|status| status.attempt == 2 && status.phase.is_final())
        })
        .await;
    let status = run.status.as_ref().unwrap();
    assert_eq!((status.phase, status.cycles.completed, status.cycles.failed), (RunPhase::Succeeded, 2, 0));
    let attempts: Vec<Value> =
        namespace.records(&run, "cycle").await.iter().map(|record| record["run"]["attempt"].clone()).collect();
    assert_eq!(attempts, [1, 2, 2]);
    assert_eq!(namespace.records(&run, "summary").await.len(), 2);
    namespace.delete().await;
}

#[tokio::test]
async fn finished_run_is_not_written_again() {
    let namespace = namespace("finished").await;
    let operator = Operator::start(&namespace);
    let spec = json!({"phases": [{"name": "work", "steps": [{"name": "one", "pod": busy(1)}]}]});
    namespace.create_run("done", spec.clone()).await;
    namespace.wait_until_finished("done").await;
    wait_until_pods_deleted(&namespace, "done").await;
    let has_no_finalizer = |run: &SoakRun| run.metadata.finalizers.iter().flatten().next().is_none();
    let version = namespace.wait_until("done", "removed its finalizer", has_no_finalizer).await.resource_version();
    for _ in 0..2 {
        tokio::time::sleep(QUIET_PERIOD).await;
        assert_eq!(namespace.runs().get("done").await.unwrap().resource_version(), version);
    }
    operator.kill();
    let _operator = Operator::start(&namespace);
    // The new process reconciles the old run before it finishes another run.
    namespace.create_run("other", spec).await;
    namespace.wait_until_finished("other").await;
    assert_eq!(namespace.runs().get("done").await.unwrap().resource_version(), version);
    namespace.delete().await;
}

#[tokio::test]
async fn rare_concurrent_writes_do_not_disturb_run() {
    let namespace = namespace("writer").await;
    let _operator = Operator::start(&namespace);
    let spec = json!({"cycles": 3, "phases": [{"name": "work", "steps": [
        {"name": "one", "pod": script("echo $SOAK_CYCLE")},
        {"name": "nap", "sleep": {"duration": "100ms"}},
    ]}]});
    namespace.create_run("shared", spec).await;
    let runs = namespace.runs();
    let writer = tokio::spawn(async move {
        let mut interval = tokio::time::interval(Duration::from_millis(50));
        for count in 0..u32::MAX {
            interval.tick().await;
            let label = json!({"metadata": {"labels": {"example.com/count": count.to_string()}}});
            let forged = json!({"status": {"message": format!("count {count}")}});
            let parameters = PatchParams::default();
            if count % 2 == 0 {
                let _ = runs.patch("shared", &parameters, &Patch::Merge(label)).await;
            } else {
                let _ = runs.patch_status("shared", &parameters, &Patch::Merge(forged)).await;
            }
        }
    });
    let run = namespace.wait_until_finished("shared").await;
    writer.abort();
    let status = run.status.as_ref().unwrap();
    assert_eq!((status.phase, status.cycles.completed, status.cycles.succeeded), (RunPhase::Succeeded, 3, 3));
    let records = namespace.records(&run, "cycle").await;
    let numbers: Vec<&Value> = records.iter().map(|record| &record["cycle"]).collect();
    assert_eq!(numbers, [1, 2, 3]);
    for record in &records {
        let step = &record["phases"][0]["steps"][0];
        assert_eq!((&step["attempts"], &step["log"]["text"]), (&json!(1), &json!(format!("{}\n", record["cycle"]))));
    }
    namespace.delete().await;
}

#[tokio::test]
async fn kubectl_wait_returns_for_failed_run_with_events() {
    let namespace = namespace("events").await;
    let _operator = Operator::start(&namespace);
    let spec = json!({"phases": [{"name": "work", "steps": [{"name": "one", "pod": script("sleep 1; exit 9")}]}]});
    let run = namespace.create_run("bad", spec).await;
    let kubectl = std::env::var("SOAK_TEST_KUBECTL").unwrap_or_else(|_| "kubectl".into());
    let arguments =
        ["wait", "--for=condition=Completed", "--timeout=60s", "soakruns.soak.dev/bad", "--namespace", &namespace.name];
    let mut command = Command::new(&kubectl);
    command.args(arguments).env("KUBECONFIG", kubeconfig());
    let output = tokio::task::spawn_blocking(move || command.output()).await.unwrap();
    let output = output.unwrap_or_else(|error| panic!("failed to start {kubectl}: {error}; set SOAK_TEST_KUBECTL"));
    assert!(output.status.success(), "{output:?}");
    assert_eq!(phase(&namespace.runs().get("bad").await.unwrap()), RunPhase::Failed);

    let events: Api<Event> = Api::namespaced(namespace.client.clone(), &namespace.name);
    wait_for("the events RunStarted and CriteriaNotMet", || async {
        let selector = ListParams::default().fields(&format!("regarding.uid={}", run.uid().unwrap()));
        let events = events.list(&selector).await.ok()?;
        let has_event = |reason: &str| events.iter().any(|event| event.reason.as_deref() == Some(reason));
        (has_event("RunStarted") && has_event("CriteriaNotMet")).then_some(())
    })
    .await;
    namespace.delete().await;
}

#[tokio::test]
async fn finished_run_removes_finalizer_before_ttl() {
    let namespace = Namespace::create("lifecycle").await;
    let _operator = Operator::start(&namespace);
    let mut spec = json!({"phases": [{"name": "work", "steps": [{"name": "one", "sleep": {"duration": "0s"}}]}]});
    namespace.create_run("stays", spec.clone()).await;
    let is_released = |run: &SoakRun| {
        is_condition(run, "Completed", ConditionStatus::True) && run.metadata.finalizers.iter().flatten().count() == 0
    };
    namespace.wait_until("stays", "removed its finalizer", is_released).await;
    spec["ttlAfterFinished"] = json!("1s");
    namespace.create_run("short", spec).await;
    let runs = namespace.runs();
    wait_for("the deletion of the run", || async { runs.get_opt("short").await.ok()?.is_none().then_some(()) }).await;
    namespace.delete().await;
}

#[tokio::test]
async fn finalizers_of_other_clients_are_kept() {
    let namespace = Namespace::create("finalizers").await;
    let spec = json!({"phases": [{"name": "work", "steps": [{"name": "one", "sleep": {"duration": "0s"}}]}]});
    namespace.create_run("shared", spec).await;
    let set = async |finalizers: &[&str]| {
        let patch = Patch::Merge(json!({"metadata": {"finalizers": finalizers}}));
        namespace.runs().patch("shared", &PatchParams::default(), &patch).await.unwrap();
    };
    let others = ["example.com/a", "example.com/b", "example.com/c"];
    set(&others).await;
    let _operator = Operator::start(&namespace);
    namespace.wait_until_finished("shared").await;
    namespace.wait_until("shared", "had only the other finalizers", |run| run.finalizers() == others).await;
    set(&[]).await;
    namespace.delete().await;
}
