//! Crashes of the operator at different times: after a restart, it repeats no step, loses no cycle and reaches the right verdict.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, TryStreamExt};
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::{
    Api, ResourceExt,
    runtime::{WatchStreamExt, watcher},
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::task::JoinHandle;

use crate::support::{Namespace, Operator, is_running, script, step, wait_for};
use soak_api::{SoakRun, checkpoint::RunPhase, names::label};

/// Run attempt, cycle, phase and step of a pod.
type StepKey = [String; 4];

/// Step attempt and UID of the pods of each step.
type StepPods = BTreeMap<StepKey, BTreeSet<(String, String)>>;

/// Collects all pods of runs that ever exist in a namespace.
pub struct PodRecorder {
    pods: Arc<Mutex<StepPods>>,
    watch: JoinHandle<()>,
}

impl PodRecorder {
    pub fn start(namespace: &Namespace) -> Self {
        let pods = Arc::<Mutex<StepPods>>::default();
        let recorded = pods.clone();
        let events = watcher(namespace.pods(), watcher::Config::default().labels(label::RUN_UID)).default_backoff();
        let watch = tokio::spawn(events.touched_objects().for_each(move |pod| {
            let Ok(pod) = pod else { return std::future::ready(()) };
            let step =
                [label::RUN_ATTEMPT, label::CYCLE, label::PHASE, label::STEP].map(|name| label_value(&pod, name));
            recorded
                .lock()
                .entry(step)
                .or_default()
                .insert((label_value(&pod, label::STEP_ATTEMPT), pod.uid().unwrap()));
            std::future::ready(())
        }));
        Self { pods, watch }
    }

    /// Checks that each step of each cycle had exactly one pod, and returns the number of pods.
    pub fn check(self) -> usize {
        self.watch.abort();
        let pods = self.pods.lock();
        for (step, pods) in &*pods {
            assert_eq!(pods.len(), 1, "{step:?} ran more than once: {pods:?}");
        }
        pods.len()
    }
}

fn label_value(pod: &Pod, name: &str) -> String {
    pod.labels().get(name).cloned().unwrap_or_default()
}

/// Returns a step that logs its cycle, phase and name once, and then sleeps.
fn log_and_sleep(seconds: &str) -> Value {
    script(&format!(
        r#"echo $SOAK_CYCLE $SOAK_PHASE $SOAK_STEP; sleep {seconds}; echo '{{"ran": 1}}' > /dev/termination-log"#
    ))
}

/// Returns a run with all kinds of sections and steps, and five pods per cycle. `crash_point` takes longer than the other parts, so that
/// the test can kill the operator there even on a slow machine.
fn spec(cycles: u32, crash_point: &str) -> Value {
    let seconds = |point: &str| if point == crash_point { "15" } else { "1" };
    let mut load = script(&format!(
        "echo $SOAK_CYCLE $SOAK_PHASE $SOAK_STEP; trap 'sleep {}; exit 0' TERM; while true; do sleep 0.1; done",
        seconds("stopping")
    ));
    load["template"]["spec"]["terminationGracePeriodSeconds"] = json!(30);
    json!({
        "cycles": cycles,
        "cooldown": format!("{}s", seconds("cooldown")),
        "setup": [{"name": "prepare", "pod": log_and_sleep(seconds("setup"))}],
        "phases": [
            {"name": "first", "steps": [{"name": "one", "pod": log_and_sleep(seconds("first"))}]},
            {"name": "second", "steps": [
                {"name": "load", "background": true, "pod": load},
                {"name": "before", "pod": log_and_sleep(seconds("background"))},
                {"name": "group", "parallel": [
                    {"name": "left", "pod": log_and_sleep(seconds("group"))},
                    {"name": "right", "pod": log_and_sleep(seconds("group"))},
                    {"name": "nap", "sleep": {"duration": "1500ms"}},
                ]},
            ]},
        ],
        "cleanup": [{"name": "tidy", "pod": log_and_sleep(seconds("cleanup"))}],
    })
}

/// Checks the verdict, the counts and the records, and that each step ran once.
async fn check(namespace: &Namespace, name: &str, recorder: PodRecorder, cycles: u32) {
    let run = namespace.wait_until_finished(name).await;
    let status = run.status.as_ref().unwrap();
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Succeeded, "CriteriaMet"), "{status:#?}");
    let counts = &status.cycles;
    assert_eq!((counts.completed, counts.succeeded, counts.failed, counts.inconclusive), (cycles, cycles, 0, 0));
    let records = namespace.records(&run, "cycle").await;
    let numbers: Vec<u64> = records.iter().map(|record| record["cycle"].as_u64().unwrap()).collect();
    assert_eq!(numbers, (1..=u64::from(cycles)).collect::<Vec<_>>());
    let mut steps_run = 0;
    for kind in ["setup", "cycle", "cleanup"] {
        let records = namespace.records(&run, kind).await;
        assert_eq!(records.len(), if kind == "cycle" { cycles as usize } else { 1 }, "{kind}");
        for record in &records {
            assert_eq!(record["outcome"], "Succeeded", "{record:#}");
            for phase in record["phases"].as_array().unwrap() {
                for step in phase["steps"].as_array().unwrap().iter().filter(|step| step["kind"] == "pod") {
                    let text = format!("{} {} {}\n", record["cycle"], text(&phase["name"]), text(&step["name"]));
                    assert_eq!(log_text(step), text, "{step:#}");
                    steps_run += 1;
                }
            }
        }
    }
    assert_eq!(namespace.records(&run, "summary").await.len(), 1);
    assert_eq!(steps_run, 2 + 5 * cycles as usize);
    assert_eq!(recorder.check(), steps_run, "each step had one pod");
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn log_text(step: &Value) -> &str {
    step["log"]["text"].as_str().unwrap_or_default()
}

/// Time until the operator is started again.
#[derive(Clone, Copy)]
enum Restart {
    Immediately,
    /// After all pods have finished, except for the pod of the background step.
    AfterPodsFinish,
}

/// Kills the operator as soon as the run meets the condition, and checks the run after a restart.
async fn check_crash(name: &str, restart: Restart, condition: impl Fn(&SoakRun) -> bool) {
    let namespace = Namespace::create("crash").await;
    let recorder = PodRecorder::start(&namespace);
    let operator = Operator::start(&namespace);
    namespace.create_run(name, spec(1 + u32::from(name == "cooldown"), name)).await;
    namespace.wait_until(name, "reached the time of the crash", condition).await;
    operator.kill();
    if matches!(restart, Restart::AfterPodsFinish) {
        wait_for("all pods to finish", || async {
            let pods = namespace.pods().list(&kube::api::ListParams::default()).await.ok()?;
            let has_finished = |pod: &Pod| {
                let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
                matches!(phase, Some("Succeeded" | "Failed")) || label_value(pod, label::STEP) == "load"
            };
            pods.iter().all(has_finished).then_some(())
        })
        .await;
    }
    let _operator = Operator::start(&namespace);
    check(&namespace, name, recorder, 1 + u32::from(name == "cooldown")).await;
    namespace.delete().await;
}

#[tokio::test]
async fn rare_run_succeeds_after_crash_in_setup() {
    check_crash("setup", Restart::Immediately, |run| is_running(run, "prepare")).await;
}

#[tokio::test]
async fn run_succeeds_if_step_finishes_during_downtime() {
    check_crash("first", Restart::AfterPodsFinish, |run| is_running(run, "one")).await;
}

#[tokio::test]
async fn run_succeeds_after_crash_between_intent_and_pod() {
    check_crash("intent", Restart::Immediately, |run| step(run, "one").is_some_and(|step| step.attempt == 1)).await;
}

#[tokio::test]
async fn rare_run_succeeds_after_crash_during_background_step() {
    check_crash("background", Restart::AfterPodsFinish, |run| is_running(run, "load") && is_running(run, "before"))
        .await;
}

#[tokio::test]
async fn rare_run_succeeds_after_crash_while_background_step_stops() {
    check_crash("stopping", Restart::Immediately, |run| {
        step(run, "load").is_some_and(|step| step.stop_requested_at.is_some())
    })
    .await;
}

#[tokio::test]
async fn rare_run_succeeds_after_crash_in_parallel_group() {
    check_crash("group", Restart::AfterPodsFinish, |run| {
        is_running(run, "group/left") && is_running(run, "group/right")
    })
    .await;
}

#[tokio::test]
async fn rare_run_succeeds_after_crash_in_cooldown() {
    let is_cooling_down =
        |run: &SoakRun| run.status.as_ref().is_some_and(|status| status.phase == RunPhase::CoolingDown);
    check_crash("cooldown", Restart::Immediately, is_cooling_down).await;
}

#[tokio::test]
async fn rare_run_succeeds_after_crash_in_cleanup() {
    check_crash("cleanup", Restart::AfterPodsFinish, |run| is_running(run, "tidy")).await;
}

#[tokio::test]
async fn rare_run_succeeds_after_crash_when_record_is_stored() {
    let namespace = Namespace::create("crash").await;
    let recorder = PodRecorder::start(&namespace);
    let maps: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let selector = format!("{}=cycle", label::RECORD);
    let mut records =
        watcher(maps, watcher::Config::default().labels(&selector)).default_backoff().applied_objects().boxed();
    let mut operator = Operator::start(&namespace);
    namespace.create_run("record", spec(2, "")).await;
    for _ in 0..2 {
        tokio::time::timeout(crate::support::TIMEOUT, records.try_next()).await.expect("no record was stored").unwrap();
        operator.kill();
        operator = Operator::start(&namespace);
    }
    check(&namespace, "record", recorder, 2).await;
    namespace.delete().await;
}

#[tokio::test]
async fn rare_run_succeeds_after_crashes_at_random_times() {
    /// Number of crashes before the operator can finish the run (L1).
    const CRASHES: u32 = 30;
    let namespace = Namespace::create("crash").await;
    let recorder = PodRecorder::start(&namespace);
    let mut spec = spec(4, "");
    spec["cooldown"] = json!("200ms");
    namespace.create_run("random", spec).await;
    let version = || async { namespace.runs().get("random").await.unwrap().resource_version().unwrap() };
    let mut crashes_without_progress = 0;
    for _ in 0..CRASHES {
        let before = version().await;
        let operator = Operator::start(&namespace);
        wait_for("the operator", || async { operator.read_log().contains("operator started").then_some(()) }).await;
        if crashes_without_progress == 3 {
            // The operator waits some seconds before it gives up an intent without a pod.
            wait_for("progress", || async { (version().await != before).then_some(()) }).await;
        }
        // This delay sets the random time of the crash.
        tokio::time::sleep(Duration::from_millis(fastrand::u64(100..700))).await;
        operator.kill();
        crashes_without_progress = if version().await == before { crashes_without_progress + 1 } else { 0 };
    }
    let _operator = Operator::start(&namespace);
    check(&namespace, "random", recorder, 4).await;
    namespace.delete().await;
}

#[tokio::test]
async fn step_timeout_applies_while_operator_is_down() {
    let namespace = Namespace::create("crash").await;
    let recorder = PodRecorder::start(&namespace);
    let operator = Operator::start(&namespace);
    let hang = script("trap 'exit 143' TERM; while true; do sleep 0.1; done");
    namespace
        .create_run(
            "late",
            json!({"phases": [{"name": "work", "steps": [{"name": "hang", "timeout": "12s", "pod": hang}]}]}),
        )
        .await;
    namespace.wait_until("late", "started its step", |run| is_running(run, "hang")).await;
    operator.kill();
    let killed = std::time::Instant::now();
    wait_for("the timeout of the step", || async { (killed.elapsed() > Duration::from_secs(16)).then_some(()) }).await;
    let _operator = Operator::start(&namespace);
    let run = namespace.wait_until_finished("late").await;
    let status = run.status.as_ref().unwrap();
    assert_eq!(status.phase, RunPhase::Failed);
    let record = &namespace.records(&run, "cycle").await[0];
    let step = &record["phases"][0]["steps"][0];
    assert_eq!(step["reason"], "Timeout", "{step:#}");
    assert_eq!(recorder.check(), 1);
    namespace.delete().await;
}
