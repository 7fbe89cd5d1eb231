//! Feeds changed copies of valid input to everything that parses the input of tenants and servers. No input may cause a panic or
//! allocate more than [`memory::LIMIT`].
//!
//! `cargo xtask fuzz --seconds N` runs each parser for N seconds.

use std::{
    env,
    sync::Arc,
    time::{Duration, Instant},
};

use chrono::Utc;
use proptest::{
    prelude::*,
    sample::{Index, select},
    test_runner::{Config, RngSeed, TestRunner},
};
use serde_json::{Value, json};

use crate::{memory, steps};
use kubectl_soak::report::{self, RunRecords};
use soak_actions::monitors::{MonitorCluster, MonitorContext, Monitors};
use soak_api::{
    FailureInjection, SoakRun, SoakRunSpec, SoakSchedule, SoakSearch,
    checkpoint::{BaselineData, OutputValue},
    spec::soaktemplate::SoakTemplateSpec,
};
use soak_engine::{
    self, injection,
    schedule::{self, ScheduleObservation},
};
use soak_expr::{Condition, Scope, Template, VariableNames};
use soak_net::{
    cluster::{client::Account, kubeconfig, pod_summary::PodSummary},
    networks::Networks,
};
use soak_plan::{
    Effect, Observations, Plan, RecordObservation, StepObservation, StepResult, Validation, injection::InjectionPlan,
    protocol::injection::InjectionObservations, run::template,
};
use soak_store::{RecordPart, RunLog, StoredRecord};

/// A change of one node of a document.
#[derive(Clone, Debug)]
enum Edit {
    Replace(Value),
    Repeat(usize),
    Remove,
}

/// Strings that parsers often handle wrongly.
const STRINGS: [&str; 24] = [
    "",
    "\0",
    "\u{1b}[2J",
    "\u{202e}",
    "é",
    "𝕊",
    "${",
    "${}",
    "${params.x",
    "${[1].map(x, [x, x])}",
    "../..",
    "v1%2Fx",
    "-1s",
    "1d",
    "1e999s",
    "99999999999999999999h",
    "0 0 30 2 *",
    "* * * * *",
    "Europe/Berlin",
    "2026-13-45T99:99:99Z",
    "9223372036854775808",
    "1Ei",
    "100%",
    "(((((((((((((",
];

fn value(seeds: &[Value]) -> BoxedStrategy<Value> {
    let parts: Vec<Value> = seeds.iter().flat_map(nodes).cloned().collect();
    prop_oneof![
            4 => select(parts),
            2 => select(STRINGS.to_vec()).prop_map(Value::from),
            1 => (select(STRINGS.to_vec()), 1usize..500).prop_map(|(text, times)| text.repeat(times).into()),
            1 => any::<String>().prop_map(Value::from),
            1 => any::<i64>().prop_map(Value::from),
    1 => select(vec![json!(0), json!(-1), json!(u32::MAX), json!(i64::MIN), json!(u64::MAX)]),
            1 => any::<f64>().prop_map(Value::from),
            1 => any::<bool>().prop_map(Value::from),
            1 => select(vec![Value::Null, json!([]), json!({})]),
            1 => (1usize..100).prop_map(|depth| (0..depth).fold(json!(1), |inner, _| json!([inner]))),
        ]
    .boxed()
}

/// Returns the nodes of a document, parents first.
fn nodes(document: &Value) -> Vec<&Value> {
    let children: Vec<&Value> = match document {
        Value::Array(items) => items.iter().collect(),
        Value::Object(fields) => fields.values().collect(),
        _ => Vec::new(),
    };
    std::iter::once(document).chain(children.into_iter().flat_map(nodes)).collect()
}

/// Applies an edit to the node with that position, parents first. Returns the position that is left if the document has fewer nodes.
fn apply(document: &mut Value, position: usize, edit: &Edit) -> Option<usize> {
    if position == 0 {
        match edit {
            Edit::Replace(value) => *document = value.clone(),
            Edit::Remove => *document = Value::Null,
            Edit::Repeat(times) => match document {
                Value::Array(items) => *items = vec![items.clone(); *times].concat(),
                Value::String(text) => *text = text.repeat(*times),
                _ => {}
            },
        }
        return None;
    }
    let children: Vec<&mut Value> = match document {
        Value::Array(items) => items.iter_mut().collect(),
        Value::Object(fields) => fields.values_mut().collect(),
        _ => Vec::new(),
    };
    children.into_iter().try_fold(position - 1, |left, child| apply(child, left, edit))
}

/// Returns changed copies of the seeds.
fn document(seeds: &[Value]) -> impl Strategy<Value = Value> + use<> {
    let edit = prop_oneof![
        6 => value(seeds).prop_map(Edit::Replace),
        1 => (0usize..4).prop_map(Edit::Repeat),
        2 => Just(Edit::Remove),
    ];
    (select(seeds.to_vec()), prop::collection::vec((any::<Index>(), edit), 0..6)).prop_map(|(mut document, edits)| {
        for (index, edit) in edits {
            let position = index.index(nodes(&document).len());
            apply(&mut document, position, &edit);
        }
        document
    })
}

fn fuzz<T: std::fmt::Debug>(input: &str, strategy: &impl Strategy<Value = T>, parse: impl Fn(&T)) {
    // Without the variable, the inputs are always the same, so that an unrelated change never fails by chance.
    const FIXED_DOCUMENTS: u32 = 256;
    let (seconds, limit) =
        env::var("SOAK_TEST_FUZZ_SECONDS").map_or((2, FIXED_DOCUMENTS), |text| (text.parse().unwrap(), u32::MAX));
    let end = Instant::now() + Duration::from_secs(seconds);
    let config = Config { cases: 32, failure_persistence: None, ..Config::default() };
    let mut documents = 0;
    while Instant::now() < end && documents < limit {
        let rng_seed = if documents < FIXED_DOCUMENTS { RngSeed::Fixed(documents.into()) } else { RngSeed::Random };
        let result = TestRunner::new(Config { rng_seed, ..config.clone() }).run(strategy, |document| {
            let peak = allocation_counter::measure(|| parse(&document)).bytes_max;
            prop_assert!(peak <= memory::LIMIT, "allocated {peak} bytes");
            Ok(())
        });
        result.unwrap_or_else(|error| panic!("{input}: {error}"));
        documents += config.cases;
    }
    println!("{}", json!({"input": input, "documents": documents}));
}

/// Returns the objects of a kind in the examples.
fn examples(kind: &str) -> Vec<Value> {
    let files = [
        include_str!("../../examples/etcd-rolling-restart/soakrun.yaml"),
        include_str!("../../examples/raft-resilience/template.yaml"),
        include_str!("../../examples/raft-resilience/scenarios/performance.yaml"),
        include_str!("../../examples/raft-resilience/scenarios/split-brain.yaml"),
        include_str!("../../examples/hub-switchover/soakrun.yaml"),
        include_str!("../../examples/hub-switchover/template.yaml"),
        include_str!("../../examples/hub-switchover/nightly.yaml"),
        include_str!("../../examples/search/first-bad.yaml"),
        include_str!("../../examples/search/minimal-faults.yaml"),
        include_str!("../../examples/search/capacity.yaml"),
        include_str!("../../examples/search/comparison.yaml"),
        include_str!("inputs.yaml"),
    ];
    files
        .into_iter()
        .flat_map(|text| text.split("\n---\n"))
        .map(|text| {
            let mut object: serde_yaml_ng::Value = serde_yaml_ng::from_str(text).unwrap();
            object.apply_merge().unwrap();
            json!(object)
        })
        .filter(|object| object["kind"] == kind)
        .collect()
}

fn specs(kind: &str) -> Vec<Value> {
    examples(kind).into_iter().map(|object| object["spec"].clone()).collect()
}

/// The parser would reject most copies of an invalid seed before it reaches their changes.
#[test]
fn seeds_are_valid() {
    for spec in specs("SoakRun").into_iter().filter(|spec| spec["templateRef"].is_null()) {
        Plan::parse(&serde_json::from_value(spec).unwrap()).unwrap();
    }
    for spec in specs("SoakTemplate") {
        template::validate(&serde_json::from_value(spec).unwrap()).unwrap();
    }
    for spec in specs("FailureInjection") {
        InjectionPlan::parse(&serde_json::from_value(spec).unwrap(), "seed").unwrap();
    }
    for step in specs("Step") {
        assert_eq!(steps::execute(&step, 1, &response()).len(), 1, "{step}");
    }
}

#[test]
fn spec_of_run_never_causes_panic() {
    fuzz("SoakRun spec", &document(&specs("SoakRun")), |spec| {
        let Ok(spec) = serde_json::from_value::<SoakRunSpec>(spec.clone()) else { return };
        let _ = Plan::parse(&spec);
    });
}

#[test]
fn stored_run_never_causes_panic() {
    fuzz("SoakRun", &document(&examples("SoakRun")), |run| {
        let Ok(run) = serde_json::from_value::<SoakRun>(run.clone()) else { return };
        let plan = Plan::parse(&run.spec);
        let observations = Observations { validation: Some(Validation::Accepted), ..Observations::default() };
        let _ = soak_engine::decide(plan.as_ref(), &run, &observations, Utc::now());
    });
}

#[test]
fn stored_injection_never_causes_panic() {
    fuzz("FailureInjection", &document(&examples("FailureInjection")), |object| {
        let Ok(object) = serde_json::from_value::<FailureInjection>(object.clone()) else { return };
        let plan = InjectionPlan::parse(&object.spec, "seed");
        let _ = injection::decide(plan.as_ref(), &object, &InjectionObservations::default(), Utc::now());
    });
}

#[test]
fn stored_schedule_never_causes_panic() {
    fuzz("SoakSchedule", &document(&examples("SoakSchedule")), |object| {
        let Ok(object) = serde_json::from_value::<SoakSchedule>(object.clone()) else { return };
        let _ = schedule::decide(&object, &ScheduleObservation::default(), Utc::now());
    });
}

#[test]
fn stored_search_never_causes_panic() {
    let run = |candidate: u32, outcome: &str| json!({"name": "a", "candidate": candidate, "created": true, "outcome": outcome, "cleanCycles": 2, "values": {"latency": 0.2}});
    let status = json!({
        "phase": "Running", "templateDigest": "a", "injections": ["a", "b"], "checks": [{"name": "latency", "max": 1}],
        "runs": [run(0, "Succeeded"), run(1, "Failed"), run(3, "Failed"), run(0, "Succeeded"), run(7, "Failed"), run(2, "Skipped")],
    });
    let mut searches = examples("SoakSearch");
    for search in &mut searches {
        search["status"] = status.clone();
    }
    fuzz("SoakSearch", &document(&searches), |object| {
        let Ok(object) = serde_json::from_value::<SoakSearch>(object.clone()) else { return };
        let _ = soak_plan::search::validate(&object, None);
        let _ = soak_engine::search::decide(&object, &soak_engine::search::SearchObservation::default(), Utc::now());
        let _ = kubectl_soak::report::search::render_files(&object);
    });
}

#[test]
fn template_never_causes_panic() {
    fuzz("SoakTemplate spec", &document(&specs("SoakTemplate")), |spec| {
        let Ok(spec) = serde_json::from_value::<SoakTemplateSpec>(spec.clone()) else { return };
        let run = json!({"serviceAccountName": "soak", "templateRef": {"name": "x"}});
        let _ = template::validate(&spec);
        let written = template::specified_fields(&run);
        let _ = template::resolve(&spec, &serde_json::from_value(run).unwrap(), &written);
    });
}

#[test]
fn expression_never_causes_panic() {
    let tokens = "x y object . [ ] ( ) { } , : ? ! - + * / % == < >= && || in 0 1 -1 9223372036854775807 1.5e308 1u '' 'a' b'\\xff' \"${\" null true \
                  [1,2,3] {'a':1} .map(i, .filter(i, .all(i, .exists(i, size( string( int( double( duration( timestamp( '1h' \
                  '2026-01-01T00:00:00Z' ready( has( .matches( '(a*)*b' .split( .join( .replace( .contains( i ${ }";
    let tokens: Vec<&str> = tokens.split_whitespace().collect();
    let text = prop::collection::vec(select(tokens), 1..24).prop_map(|tokens| tokens.concat());
    fuzz("expression", &text, |source| {
        let scope =
            Scope::new().with("x", json!("a".repeat(1_000))).with("y", json!((0..1_000).collect::<Vec<_>>())).with(
                "object",
                json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": -1}, "status": "x"}),
            );
        let roots: VariableNames = scope.variable_names();
        let _ = Condition::parse(source, &roots).map(|condition| condition.evaluate(&scope));
        let _ = Template::parse(source, &roots).map(|template| template.render(&scope));
    });
}

#[test]
fn kubeconfig_never_causes_panic() {
    let config = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "a",
        "clusters": [{"name": "a", "cluster": {"server": "https://192.0.2.1:6443", "certificate-authority-data": "YQ==", "tls-server-name": "a"}}],
        "users": [{"name": "a", "user": {"token": "a", "client-certificate-data": "YQ==", "client-key-data": "YQ=="}}],
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
    });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    fuzz("kubeconfig", &document(&[config]), |document| {
        let text = serde_yaml_ng::to_string(document).unwrap();
        let _ = runtime.block_on(kubeconfig::read(text.as_bytes(), &Networks::allow_all()));
    });
}

#[test]
fn record_never_causes_panic() {
    let seeds: Vec<Value> = serde_json::from_str(include_str!("records.json")).unwrap();
    fuzz("records", &document(&seeds), |document| {
        let text = document.to_string();
        let parts = [RecordPart::Cycle(1), RecordPart::Summary];
        let records = parts.map(|part| StoredRecord {
            name: "a".into(),
            attempt: 1,
            part,
            outcome: "Failed".into(),
            digest: String::new(),
            is_intact: true,
            text: text.clone(),
        });
        let run = serde_json::from_value(document["run"].clone()).unwrap_or_default();
        let Some(run) = RunRecords::from_stored(&run, &records, 1) else { return };
        report::render_files(&report::create_report(&run, Some(&run)), &run, Some(&run)).unwrap();
        let summary = run.summary.unwrap_or_default();
        let mut log = RunLog::new(&summary);
        for record in &run.cycles {
            log.section(record);
        }
        log.end();
    });
}

/// Returns an object with the fields of a pod, a Job and their metrics.
fn response() -> Value {
    let mut object = examples("Pod").remove(0);
    object["metadata"]["name"] = soak_plan::run::names::attempt_name("r", "u", &steps::key()).into();
    object
}

#[test]
fn manifest_never_causes_panic() {
    let response = response();
    fuzz("manifest", &document(&specs("Step")), |step| drop(steps::execute(step, 1, &response)));
}

#[test]
fn response_to_step_never_causes_panic() {
    let responses = [vec![response(); 3], examples("Status")].concat();
    fuzz("response to a step", &(select(specs("Step")), document(&responses)), |(step, response)| {
        // A panic in the task of a watch would not fail the test.
        let _ = serde_json::from_value(response.clone()).map(|pod| PodSummary::from_pod(pod, false));
        steps::execute(step, 1, response);
    });
}

#[test]
fn response_to_monitor_never_causes_panic() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (body, current) = tokio::sync::watch::channel(String::new());
    let respond = move || std::future::ready(current.borrow().clone());
    runtime.spawn(axum::serve(listener, axum::Router::new().fallback(respond)).into_future());
    let monitors = json!([
        {"name": "health", "podHealth": {}}, {"name": "usage", "podUsage": {}},
        {"name": "query", "promql": {"url": url, "query": "up"}}, {"name": "web", "http": {"url": url}, "value": "response.json.code"},
    ]);
    let plans = soak_plan::monitor::parse(&serde_json::from_value::<Vec<_>>(monitors).unwrap()).unwrap();
    let context = MonitorContext {
        inspectors: soak_actions::monitors::InspectorSettings::default(),
        ignored_times: soak_actions::monitors::IgnoredTimes::default(),
        warn: Arc::new(drop),
        secrets: soak_actions::connection::Secrets::default(),
        observed_until: [].into(),
        namespace: "n".into(),
        account: Account { namespace: "n".into(), name: "soak".into() },
        started_at: Utc::now(),
        scope: Scope::new(),
        networks: Networks::allow_all(),
        wake: Arc::new(|| {}),
    };
    let vector = json!({"status": "success", "data": {"resultType": "vector", "result": [{"metric": {"a": "b"}, "value": [1, "2"]}]}});
    fuzz("response to a monitor", &document(&[response(), vector]), |response| {
        body.send_replace(response.to_string());
        runtime.block_on(async {
            let cluster = MonitorCluster { name: String::new(), connection: Ok(Some(steps::cluster(response))) };
            // New monitors find the pods that earlier ones have listed, without waiting for the next interval.
            let mut started = Vec::new();
            for _ in 0..2 {
                started.push(Monitors::start(&plans, &context, |_| cluster.clone()));
                for _ in 0..5 {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
            }
            let observations = started.iter().flat_map(|monitors| monitors.observations(&[]).into_values());
            for (_, error) in observations.filter_map(|observation| observation.error) {
                assert!(!error.starts_with("internal error"), "{error}");
            }
        });
    });
}

#[test]
fn checked_output_never_causes_panic() {
    const METRIC: &str = "steps.s.outputs.x";
    let checks = ["Max", "Mean", "Sum", "P50", "Ratio", "GrowthPerHour", "Change"].map(|statistic| {
        let per = (statistic == "Ratio").then_some(METRIC);
        json!({"name": statistic, "metric": METRIC, "per": per, "statistic": statistic, "max": 0})
    });
    let mut run = examples("SoakRun").pop().unwrap();
    run["spec"] = json!({
        "serviceAccountName": "soak", "cycles": 12, "criteria": {"checks": checks, "baseline": {"run": "a"}},
        "phases": [{"name": "p", "steps": [{"name": "s", "http": {"url": "http://a"}}]}],
    });
    let run: SoakRun = serde_json::from_value(run).unwrap();
    let plan = Plan::parse(&run.spec).unwrap();
    let number = || prop_oneof![any::<f64>(), any::<f32>().prop_map(f64::from), select(vec![0.0, f64::MAX, f64::MIN])];
    let histogram =
        (number(), any::<u32>()).prop_map(|(value, count)| OutputValue::Text(format!("{value:e}:{count},+Inf:1")));
    let outputs = prop::collection::vec(prop_oneof![number().prop_map(OutputValue::Number), histogram], 1..12);
    fuzz("checked outputs", &(outputs, number(), any::<u64>()), |(outputs, mean, count)| {
        let baseline =
            BaselineData { means: [(METRIC.into(), vec![(*mean, *count)])].into(), ..BaselineData::default() };
        let mut observations = Observations {
            validation: Some(Validation::AcceptedWithBaseline(Box::new(baseline))),
            record: RecordObservation::Stored { digest: "a".into() },
            ..Observations::default()
        };
        let mut run = run.clone();
        for second in 0..50 {
            let now = chrono::DateTime::UNIX_EPOCH + Duration::from_secs(second);
            let decision = soak_engine::decide(Ok(&plan), &run, &observations, now);
            for effect in decision.effects {
                let Effect::StartStep(key) = effect else { continue };
                let outputs = [("x".into(), outputs[key.cycle as usize % outputs.len()].clone())].into();
                observations.record_section = (key.section, key.cycle);
                observations
                    .steps
                    .insert(key, StepObservation::Finished(StepResult { outputs, ..StepResult::default() }));
            }
            run.status = Some(decision.status);
        }
        assert_eq!(run.status.unwrap().cycles.completed, 12);
    });
}
