//! Runs that compare the CPU of phases, and that pause their load to find a container that spins.

use std::sync::Arc;

use super::{
    world::{RATE, merge, parse},
    *,
};
use soak_api::{
    RunState,
    checkpoint::{CheckResult, CpuProfile, CpuSample, FunctionTime, Inspection},
};
use soak_plan::monitor::{ContainerReadings, MonitorObservation, Readings};

type Latency = fn(u64, u64) -> u64;
type PodByAge = fn(i64) -> Pod;

/// Behavior of each pod during a phase.
#[derive(Clone, Copy, Default)]
struct Pod {
    cores: f64,
    /// Part of the cores that the function `price` uses.
    price: f64,
    waiting: f64,
    packets: f64,
    failed_connects: f64,
}

const fn using(cores: f64) -> Pod {
    Pod { cores, price: 0.0, waiting: 0.0, packets: 0.0, failed_connects: 0.0 }
}

/// Run with two pods, of which one is inspected.
struct Shop {
    world: World,
    readings: Readings,
    limit: Option<f64>,
    /// Seconds between two samples.
    interval: u8,
    /// Whether a second inspected pod uses no CPU.
    has_resting_pod: bool,
}

fn spec(phases: &Value, checks: &Value) -> Value {
    json!({
        "cycles": 1, "phases": phases, "criteria": {"checks": checks},
        "loads": [{"name": "shop", "rate": RATE, "http": {"requests": [{"name": "home", "url": "http://shop/"}]}}],
        "monitors": [{"name": "pods", "podLeaks": {"profileCpu": true}}],
    })
}

impl Shop {
    fn new(spec: Value) -> Self {
        Self {
            world: World::new(spec),
            readings: Readings::default(),
            limit: None,
            interval: 5,
            has_resting_pod: false,
        }
    }

    fn sample(&mut self, pod: Pod, image: &str) {
        let (now, until) = (self.world.now, self.world.now.timestamp_millis());
        let seconds = f64::from(self.interval);
        let (from, used) = (until - 1_000 * i64::from(self.interval), seconds * pod.cores);
        if now.timestamp() % i64::from(self.interval) == 0 {
            let (waited, packets) = (seconds * pod.waiting, seconds * pod.packets);
            let failed_connects = seconds * pod.failed_connects;
            let throttled = 0.0;
            self.readings.add_cpu(CpuSample {
                from,
                until,
                seconds,
                used,
                waited,
                throttled,
                packets,
                failed_connects,
                ..CpuSample::default()
            });
            let function = |name: &str, cores: f64| FunctionTime {
                function: name.into(),
                file: "shop.go".into(),
                line: 40,
                seconds: seconds * cores,
                is_generic: false,
            };
            let others = ["render", "encode", "log"].map(|name| function(name, (pod.cores - pod.price) / 3.0));
            let functions = others.into_iter().chain([function("price", pod.price)]).collect();
            self.readings.add_cpu_profile([from, until].into(), CpuProfile { seconds: used, functions });
        }
        let inspection =
            Inspection { pod: "shop-0".into(), image: image.into(), cpu_limit: self.limit, ..Inspection::default() };
        let monitor = self.world.plan().monitors[0].clone();
        let observation =
            self.world.monitors.entry(monitor.name.clone()).or_insert_with(|| MonitorObservation::new(&monitor, now));
        observation.update(now, Ok(Vec::new()), true);
        observation.read_at = Some(now);
        observation.inspections.serving_pods = 2;
        let readings = Arc::new(self.readings.clone());
        observation.inspections.readings =
            vec![ContainerReadings { inspection: inspection.into(), readings, have_ended: false }];
        if self.has_resting_pod {
            let mut readings = Readings::default();
            readings.add_cpu(CpuSample { from, until, seconds, ..CpuSample::default() });
            let (inspection, readings) =
                (Inspection { pod: "shop-1".into(), ..Inspection::default() }.into(), readings.into());
            observation.inspections.readings.push(ContainerReadings { inspection, readings, have_ended: false });
        }
    }

    /// Runs to the end. `behave` gets the name of the phase, and its age in seconds.
    fn run(&mut self, crashes: bool, behave: impl Fn(&str, i64) -> Pod) -> RunState {
        for second in 0..1_000 {
            let status = self.world.status();
            if status.phase.is_final() {
                return status;
            }
            let phase = status.current_section.and_then(|section| section.phases.last().cloned());
            let (name, age) = phase.map_or_default(|it| (it.name, (self.world.now - it.started_at).num_seconds()));
            self.sample(behave(&name, age), if name == "new" { "example/shop:1.43" } else { "example/shop:1.42" });
            if crashes && second % 70 == 69 {
                self.world.crash();
            }
            self.world.advance_seconds(1);
        }
        panic!("the run has not finished");
    }
}

fn result(status: &RunState, name: &str) -> CheckResult {
    status.check_results().iter().find(|it| it.status.name == name).unwrap().clone()
}

fn release(check: Value) -> Value {
    let phases = ["old", "new", "again"]
        .map(|name| json!({"name": name, "steps": [{"name": name, "sleep": {"duration": "1m"}}]}));
    let usual = json!({
        "name": "cost", "metric": "monitors.pods.cpuPerRequest", "statistic": "Mean",
        "during": {"phase": "new"}, "comparedWith": {"phases": ["old", "again"]},
    });
    spec(&json!(phases), &json!([merge(usual, check)]))
}

fn compare(crashes: bool, [old, new, again]: [Pod; 3]) -> RunState {
    Shop::new(release(json!({}))).run(crashes, |phase, _| match phase {
        "new" => new,
        "again" => again,
        _ => old,
    })
}

#[test]
fn slower_version_is_named_with_its_function_also_across_crashes() {
    for crashes in [false, true] {
        let status = compare(crashes, [using(0.01), Pod { price: 0.005, ..using(0.015) }, using(0.01)]);
        let expected = "check cost failed: version 1.43 needs 50 % more CPU per request than 1.42 (3 ms against 2 ms), mostly in price (shop.go:40)";
        assert!(status.phase == RunPhase::Failed && status.message.starts_with(expected), "{}", status.message);
        assert!(status.metrics.iter().any(|metric| metric.name == "monitors.pods.cpuPerRequest"));
    }
}

#[test]
fn version_must_exceed_both_other_phases_and_their_noise() {
    for (cores, outcome) in [
        ([0.010, 0.0115, 0.010], Outcome::Succeeded),
        ([0.010, 0.005, 0.010], Outcome::Succeeded),
        ([0.010, 0.0115, 0.015], Outcome::Succeeded),
        ([0.010, 0.017, 0.020], Outcome::Inconclusive),
        ([0.010, 0.019, 0.015], Outcome::Inconclusive),
        ([0.010, 0.030, 0.015], Outcome::Failed),
    ] {
        let check = result(&compare(false, cores.map(using)), "cost").status;
        assert!(check.outcome == outcome && !check.message.contains("mostly in"), "{cores:?}: {check:?}");
    }
}

#[test]
fn small_latency_needs_absolute_difference() {
    let latencies: [(Latency, Outcome); 2] = [
        (|tick, _| if (58..126).contains(&tick) { 4 } else { 2 }, Outcome::Succeeded),
        (|tick, _| if (62..120).contains(&tick) { 20 } else { 2 }, Outcome::Failed),
    ];
    for (latency, outcome) in latencies {
        let mut shop = Shop::new(release(json!({"metric": "loads.shop.latency", "statistic": "P50"})));
        shop.world.latency = latency;
        let check = result(&shop.run(false, |_, _| using(0.01)), "cost").status;
        assert_eq!(check.outcome, outcome, "{}", check.message);
        assert_eq!(
            check.message.contains("higher median latency than 1.42"),
            outcome == Outcome::Failed,
            "{}",
            check.message
        );
    }
}

#[test]
fn phase_that_never_ran_proves_nothing() {
    let mut spec = release(json!({}));
    spec["phases"][2]["when"] = json!("false");
    assert_eq!(result(&Shop::new(spec).run(false, |_, _| using(0.01)), "cost").status.outcome, Outcome::Inconclusive);
}

#[test]
fn invalid_comparison_names_its_field() {
    for (fields, expected) in [
        (json!({"comparedWith": {"phases": ["new"]}}), "comparedWith.phases: must have 1 to 3 phases other than new"),
        (json!({"comparedWith": {"phases": ["olt"]}}), "comparedWith.phases: phase olt does not exist"),
        (
            json!({"comparedWith": {"phases": ["old"], "minDifference": "much"}}),
            "comparedWith.minDifference: must be a duration",
        ),
        (json!({"max": 20}), "max: must be a percentage"),
        (json!({"min": "20%"}), "min: must be the allowed decrease"),
        (json!({"window": "1m"}), "window: must be unset"),
        (json!({"statistic": "Sum"}), "statistic: must be Min, Max, Mean or a percentile"),
    ] {
        let error = parse(release(fields)).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

/// Returns the result of a pause, and its length in seconds.
fn pause(limit: Option<f64>, behave: fn(i64) -> Pod) -> (CheckResult, i64) {
    let phases = json!([
        {"name": "serve", "steps": [{"name": "serve", "sleep": {"duration": "30s"}}]},
        {"name": "pause", "steps": [{"name": "pause", "sleep": {"duration": "20s", "pauseLoads": true}}]},
        {"name": "rest", "steps": [{"name": "rest", "sleep": {"duration": "30s"}}]},
    ]);
    let mut shop = Shop { limit, ..Shop::new(spec(&phases, &json!([]))) };
    let longest = std::cell::Cell::new(0);
    let status = shop.run(false, |phase, age| {
        if phase != "pause" {
            return using(0.9);
        }
        longest.set(age);
        behave(age)
    });
    let load = &status.loads[0].totals;
    assert!(load.share() > 0.99 && (60 * RATE..70 * RATE).contains(&load.total().requests), "{load:?}");
    (result(&status, "pods/cpu"), longest.get())
}

fn starved() -> Pod {
    Pod { waiting: 0.95, ..using(0.02) }
}

#[test]
fn container_that_stays_busy_without_requests_spins() {
    let cases: [(Option<f64>, PodByAge, &str); 5] = [
        (None, |_| Pod { failed_connects: 900.0, ..using(0.98) }, "and fails to connect 900 times per second"),
        (None, |_| using(0.98), "pod shop-0 spins: after 60 s without requests, it still uses 98 % of a CPU core"),
        (Some(0.2), |_| using(0.2), "100 % of its CPU limit"),
        (None, |_| Pod { waiting: 0.7, ..using(0.3) }, "30 % of a CPU core"),
        // The node starves the container for some seconds.
        (Some(0.2), |age| if age % 30 < 5 { starved() } else { Pod { waiting: 0.8, ..using(0.2) } }, "spins"),
    ];
    for (limit, behave, expected) in cases {
        let check = pause(limit, behave).0.status;
        assert!(check.outcome == Outcome::Failed && check.message.contains(expected), "{check:?}");
    }
}

#[test]
fn compiler_and_other_traffic_are_no_spin() {
    let cases: [(PodByAge, &str, i64); 5] = [
        (|_| using(0.01), "uses 1 % of a CPU core", 20),
        (|age| using(if age < 40 { 1.5 } else { 0.02 }), "uses 2 %", 47),
        (|_| Pod { packets: 400.0, ..using(0.9) }, "has other traffic, so a spin was not tested", 20),
        (|_| starved(), "uses 2 %", 20),
        (|age| if age < 35 { using(1.5) } else { starved() }, "without requests, pod shop-0 uses", 60),
    ];
    for (behave, expected, max_seconds) in cases {
        let (CheckResult { status, .. }, seconds) = pause(None, behave);
        assert!(status.outcome == Outcome::Succeeded && status.message.contains(expected), "{status:?}");
        assert!(seconds <= max_seconds, "{expected}: {seconds}");
    }
}

#[test]
fn verdict_names_busy_pod_with_traffic_although_another_one_rests() {
    let phases = json!([{"name": "pause", "steps": [
        {"name": "serve", "sleep": {"duration": "60s"}},
        {"name": "pause", "sleep": {"duration": "20s", "pauseLoads": true}},
    ]}]);
    for (pod, is_named) in [(Pod { packets: 400.0, ..using(0.9) }, true), (using(0.01), false)] {
        let status = Shop { has_resting_pod: true, ..Shop::new(spec(&phases, &json!([]))) }.run(false, |_, _| pod);
        assert_eq!(result(&status, "pods/cpu").status.outcome, Outcome::Succeeded);
        assert_eq!(status.omissions().iter().any(|it| it.starts_with("whether pod shop-0 spins")), is_named);
    }
}

#[test]
fn starved_container_with_rare_samples_is_judged_by_latest_one() {
    let spinning = Pod { waiting: 0.7, ..using(0.3) };
    for (pod, outcome) in [(starved(), Outcome::Succeeded), (spinning, Outcome::Failed)] {
        // In one of these pauses, the latest sample is more than 20 s old at the end.
        for duration in ["90s", "110s"] {
            let step = json!({"name": "pause", "sleep": {"duration": duration, "pauseLoads": true}});
            let phases = json!([{"name": "pause", "steps": [{"name": "serve", "sleep": {"duration": "10s"}}, step]}]);
            let mut shop = Shop { interval: 45, ..Shop::new(spec(&phases, &json!([]))) };
            let check = result(&shop.run(false, |_, _| pod), "pods/cpu").status;
            assert_eq!(check.outcome, outcome, "{duration}: {}", check.message);
        }
    }
}
