use serde_json::{Value, json};

use super::*;
use soak_analysis::load::{Point, Tally};
use soak_api::checkpoint::{Gap, Runtime, Site, Track};

const MIB: f64 = 1_048_576.0;

/// Returns a track with a sample every ten seconds. `value` gets the minutes since the start.
fn track(minutes: u32, value: impl Fn(f64) -> f64) -> Track {
    let mut track = Track::new(10_000);
    for seconds in (0..=minutes * 60).step_by(10) {
        track.record(i64::from(seconds) * 1_000, value(f64::from(seconds) / 60.0));
    }
    track
}

fn series(resource: Resource, total: Track) -> ResourceSeries {
    ResourceSeries { resource, total, limit: None, sites: Vec::new(), gap: None, has_had_peer: false }
}

fn site(name: &str, is_generic: bool, track: Track) -> Site {
    Site { name: name.into(), stack: Vec::new(), is_generic, peer: None, track }
}

fn memory(minutes: u32, per_minute: f64, limit: Option<f64>) -> ResourceSeries {
    let total = track(minutes, |at| (40.0 + per_minute * at) * MIB);
    ResourceSeries { limit: limit.map(|it| it * MIB), ..series(Resource::Memory, total) }
}

fn inspection(pod: &str, runtime: Runtime, all_series: Vec<ResourceSeries>) -> Inspection {
    Inspection { id: pod.into(), pod: pod.into(), image: "shop:1".into(), runtime, all_series, ..Inspection::default() }
}

fn monitor(fields: &Value) -> MonitorPlan {
    let spec = serde_json::from_value(json!({"name": "m", "podLeaks": fields})).unwrap();
    soak_plan::monitor::parse(&[spec]).unwrap().remove(0)
}

/// Returns a load of 200 requests per second, which has started long before the pods at a tenth of that.
fn load() -> LoadStatus {
    let mut load = LoadStatus::default();
    for second in -600..300 {
        let tally = Tally { requests: if second < 0 { 20 } else { 200 }, ..Tally::default() };
        load.timeline.add(&Point { from: second * 1_000, until: (second + 1) * 1_000, tally, dropped: 0 });
    }
    load
}

/// Returns the result of a run that has started 20 s before its pods were inspected, and that ends after some minutes.
fn conclude_after(minutes: f64, fields: &Value, inspections: &[Inspection]) -> CheckStatus {
    let started_at = DateTime::UNIX_EPOCH - chrono::TimeDelta::seconds(20);
    let now = DateTime::UNIX_EPOCH + std::time::Duration::from_secs_f64(minutes * 60.0);
    let run = RunTime { started_at, first_cycle_at: DateTime::UNIX_EPOCH, now };
    let (monitor, stored) =
        (monitor(fields), MonitorStatus { inspections: inspections.to_vec(), ..MonitorStatus::default() });
    let result = conclude(&Measured::new(&monitor, &stored, None).unwrap(), &[load()], &run);
    let next_step = soak_findings::describe_next_step(&result).map_or_default(|fix| format!("; {fix}"));
    CheckStatus { message: format!("{}{next_step}", result.status.message), ..result.status }
}

#[track_caller]
fn expect_with(fields: &Value, inspections: &[Inspection], outcome: Outcome, part: &str) {
    let result = conclude_after(60.0 * inspections.iter().map(hours).fold(0.0, f64::max), fields, inspections);
    assert!(result.outcome == outcome && result.message.contains(part), "{result:?}");
}

#[track_caller]
fn expect(inspections: &[Inspection], outcome: Outcome, part: &str) {
    expect_with(&json!({}), inspections, outcome, part);
}

#[test]
fn sentence_names_resource_site_rate_and_limit() {
    let leaking = || track(5, |at| 6_000.0 * at);
    let sites = vec![site("main.auditTrail (audit.go:21)", false, leaking())];
    let goroutines = ResourceSeries { sites, ..series(Resource::Goroutines, leaking()) };
    let all_series = vec![goroutines, memory(5, 10.0, Some(550.0))];
    let pod = |name| Inspection { usual_pods: 2, ..inspection(name, Runtime::Go, all_series.clone()) };
    expect(&[pod("a")], Outcome::Failed, "goroutines per hour in main.auditTrail");
    let sentence = "pod a leaks 360\u{202f}000 goroutines per hour (1 per request) in main.auditTrail (audit.go:21), and reaches \
                    its memory limit of 550 MiB in 46 min";
    expect(&[pod("a"), pod("b")], Outcome::Failed, sentence);
}

#[test]
fn rate_and_time_to_limit_agree() {
    let heap = series(Resource::Heap, track(5, |at| 10.0 * at * MIB));
    let pod = |limit| [inspection("a", Runtime::Go, vec![heap.clone(), memory(5, 4.0, Some(limit))])];
    expect(&pod(360.0), Outcome::Failed, "600 MiB of heap per hour, and reaches its memory limit of 360 MiB in 30 min");
    assert!(conclude_after(5.0, &json!({}), &pod(64_000.0)).message.ends_with("of heap per hour"));
}

#[test]
fn class_of_program_is_named_instead_of_its_arrays() {
    let bytes = |size: f64| track(5, |at| MIB + 12_000.0 * size * at);
    let warming = site("shop.Config", false, track(5, |at| if at < 3.0 { 0.0 } else { MIB }));
    let sites = vec![site("byte[]", true, bytes(1_040.0)), warming, site("shop.Receipt", false, bytes(1.0))];
    let heap = ResourceSeries { sites, ..series(Resource::Heap, bytes(1_056.0)) };
    expect(&[inspection("a", Runtime::Jvm, vec![heap, memory(5, 0.0, None)])], Outcome::Failed, "class shop.Receipt");
}

#[test]
fn memory_alone_fails_only_near_its_limit_or_after_an_hour() {
    let pod = |runtime, minutes, limit| [inspection("a", runtime, vec![memory(minutes, 12.0, limit)])];
    expect(&pod(Runtime::Other, 5, None), Outcome::Inconclusive, "a run with a duration of 1 h 13 min");
    expect(&pod(Runtime::Other, 5, Some(256.0)), Outcome::Failed, "reaches its memory limit of 256 MiB in 13 min");
    expect(&pod(Runtime::Other, 5, Some(880.0)), Outcome::Inconclusive, "a run with a duration of 13 min");
    expect(&pod(Runtime::Other, 75, None), Outcome::Failed, "leaks 720 MiB of memory per hour");
}

#[test]
fn other_container_is_named_and_checked_only_for_its_memory() {
    let fields = json!({"container": "b", "onlyMemory": true});
    let pod = |per_minute| {
        let sockets = series(Resource::Sockets, track(5, |at| 200.0 * at));
        [inspection("a", Runtime::Other, vec![sockets, memory(5, per_minute, Some(256.0))])]
    };
    expect_with(&fields, &pod(12.0), Outcome::Failed, "container b: pod a leaks 720 MiB of memory per hour");
    expect_with(&fields, &pod(0.0), Outcome::Succeeded, "container b: ");
    expect(&pod(0.0), Outcome::Failed, "sockets");
    let with_faults = json!({"container": "b", "onlyMemory": true, "residues": {}});
    expect_with(&with_faults, &pod(0.0), Outcome::Succeeded, "container b: no leak");
    expect_with(&with_faults, &pod(12.0), Outcome::Failed, "container b: pod a leaks");
}

#[test]
fn memory_of_runtime_that_collects_late_needs_measured_heap() {
    for runtime in [Runtime::Jvm, Runtime::Node, Runtime::DotNet, Runtime::Bun, Runtime::Deno] {
        for memory in [memory(5, 12.0, Some(256.0)), memory(75, 12.0, None)] {
            expect(&[inspection("a", runtime, vec![memory])], Outcome::Inconclusive, "hasn't collected yet");
        }
    }
    let heap = series(Resource::Heap, track(75, |_| MIB));
    let native_leak = inspection("a", Runtime::Jvm, vec![heap, memory(75, 12.0, None)]);
    expect(&[native_leak], Outcome::Failed, "leaks 720 MiB of memory per hour");
}

#[test]
fn advice_is_shortest_change_that_decides() {
    let young_heap = series(Resource::Heap, track(1, |at| at * MIB));
    let jvm = [inspection("a", Runtime::Jvm, vec![young_heap, memory(2, 40.0, None)])];
    expect(&jvm, Outcome::Inconclusive, "a run with a duration of 3 min");
    let replaced = [inspection("a", Runtime::Other, vec![memory(1, 0.0, None)])];
    let message = conclude_after(30.0, &json!({}), &replaced).message;
    assert!(
        message.contains("ran for only 60 s of the run, and a decision needs 2 min between two restarts"),
        "{message}"
    );
}

#[test]
fn container_at_its_limit_does_not_succeed() {
    let full = |resource, limit: f64| ResourceSeries {
        limit: Some(limit),
        ..series(resource, track(5, |at| limit * at.min(1.0)))
    };
    let files = inspection("a", Runtime::Other, vec![full(Resource::Descriptors, 1_024.0), memory(5, 0.0, None)]);
    expect(&[files], Outcome::Failed, "has reached its limit of 1024 file descriptors");
    expect(
        &[inspection("a", Runtime::Other, vec![full(Resource::Memory, 64.0 * MIB)])],
        Outcome::Inconclusive,
        "raise the limit",
    );
}

#[test]
fn kill_for_lack_of_memory_fails_only_after_growth() {
    let killed = |per_minute| Inspection {
        ran_out_of_memory: true,
        ..inspection("a", Runtime::Other, vec![memory(1, per_minute, Some(256.0))])
    };
    let next = inspection("b", Runtime::Other, vec![memory(5, 0.0, Some(256.0))]);
    expect(&[killed(200.0), next.clone()], Outcome::Failed, "ran out of memory after 60 s");
    expect(&[killed(0.0), next], Outcome::Succeeded, "no leak of memory within 5 min");
}

#[test]
fn leak_before_faults_counts_if_it_went_on_to_its_limit() {
    let judge = |later: &dyn Fn(f64) -> f64| {
        let pod = |minutes| {
            let total = track(minutes, |at| (4.0 + if at <= 4.0 { 12.0 * at } else { later(at) }) * MIB);
            let memory = ResourceSeries { limit: Some(128.0 * MIB), ..series(Resource::Memory, total) };
            inspection("a", Runtime::Other, vec![memory])
        };
        let residues = Residues { early_leak: Some(pod(4)), ..Residues::default() };
        let stored =
            MonitorStatus { inspections: vec![pod(17)], residues: Some(residues.into()), ..MonitorStatus::default() };
        let start = DateTime::UNIX_EPOCH;
        let run = RunTime { started_at: start, first_cycle_at: start, now: start + chrono::TimeDelta::minutes(17) };
        conclude(&Measured::new(&monitor(&json!({})), &stored, None).unwrap(), &[], &run).status
    };
    let killed = judge(&|at| if at < 10.0 { 12.0 * at } else { 0.0 });
    assert_eq!(killed.outcome, Outcome::Failed);
    assert!(killed.message.contains("leaks 720 MiB of memory per hour, and reaches its memory limit"), "{killed:?}");
    assert_eq!(judge(&|at| 12.0 * at.min(6.0)).outcome, Outcome::Succeeded, "a warm-up ends below the limit");
}

#[test]
fn new_pod_may_grow_to_level_of_older_one() {
    let pod = |name, minutes, full: f64| {
        let heap = series(Resource::Heap, track(minutes, |at| (20.0 * at).min(full) * MIB));
        inspection(name, Runtime::Go, vec![heap, memory(minutes, 0.0, None)])
    };
    expect(&[pod("old", 60, 100.0), pod("new", 4, 100.0)], Outcome::Succeeded, "no leak of heap, memory");
    expect(&[pod("old", 60, 100.0), pod("new", 10, 1e9)], Outcome::Failed, "pod new leaks");
    let upgraded = Inspection { image: "shop:2".into(), ..pod("new", 4, 1e9) };
    expect(&[pod("old", 60, 100.0), upgraded], Outcome::Failed, "pod new leaks");
}

#[test]
fn slow_start_of_successor_is_warm_up_although_it_is_watched_as_long_as_old_pod() {
    let pod = |name, start: i64, from: f64, until: f64| {
        let mut total = Track::new(1_000);
        for second in 0..=90_u8 {
            let value = from + (until - from) * f64::from(second) / 90.0;
            total.record(1_000 * (start + i64::from(second)), value * MIB);
        }
        let memory = ResourceSeries { limit: Some(256.0 * MIB), ..series(Resource::Memory, total) };
        inspection(name, Runtime::Other, vec![memory])
    };
    let old = || pod("old", 0, 60.0, 60.0);
    expect(&[old(), pod("new", 90, 10.0, 60.0)], Outcome::Succeeded, "no leak of memory");
    expect(&[old(), pod("new", 90, 10.0, 120.0)], Outcome::Failed, "pod new leaks");
    expect(&[old(), pod("sibling", 0, 10.0, 60.0)], Outcome::Failed, "pod sibling leaks");
}

#[test]
fn missing_samples_prevent_success_unless_they_are_ignored() {
    let pod = |is_unwanted| {
        let cause = if is_unwanted { GapCause::Unwanted } else { GapCause::Impossible };
        let gap = Some(Gap { message: "/tmp is read-only".into(), cause });
        [inspection(
            "a",
            Runtime::Jvm,
            vec![ResourceSeries { gap, ..series(Resource::Heap, Track::new(1)) }, memory(5, 0.0, None)],
        )]
    };
    expect(&pod(false), Outcome::Inconclusive, "failed to measure the heap of pod a: /tmp is read-only");
    expect(&pod(true), Outcome::Succeeded, "samples of heap are missing: /tmp is read-only");
    expect_with(&json!({"ignore": ["heap"]}), &pod(false), Outcome::Succeeded, "no leak of memory");
    expect(&[], Outcome::Inconclusive, "no pod was inspected");
    expect(
        &[inspection("a", Runtime::Other, vec![memory(1, 0.0, None)])],
        Outcome::Inconclusive,
        "a run with a duration of 3 min",
    );
}

#[test]
fn leak_of_deleted_pod_stays_in_status() {
    let monitor = monitor(&json!({}));
    let inspections = vec![inspection("leaking", Runtime::Other, vec![memory(5, 12.0, Some(256.0))])];
    let mut stored = MonitorStatus { inspections, ..MonitorStatus::default() };
    for number in 0..50 {
        let mut observation = MonitorObservation::new(&monitor, chrono::DateTime::UNIX_EPOCH);
        let healthy = inspection(&number.to_string(), Runtime::Other, vec![memory(3 + number, 0.0, None)]);
        observation.inspections.latest = vec![healthy.into()];
        stored.inspections = select(&monitor, &stored, Some(&observation), 2);
    }
    assert_eq!(stored.inspections.iter().map(|inspection| &*inspection.pod).collect::<Vec<_>>(), ["leaking", "49"]);
}

/// Returns a pod of Node.js whose heap was collected at some seconds. `heap` returns the MiB at a second.
fn rarely_collected(seconds: &[u32], heap: fn(f64) -> f64) -> [Inspection; 1] {
    let track = |share: f64| {
        let mut track = Track::new(5_000);
        for &at in seconds {
            track.record(i64::from(at) * 1_000, share * heap(at.into()) * MIB);
        }
        track
    };
    let sites =
        vec![site("append (headers.js:205)", false, track(0.05)), site("fetch (index.js:1)", false, track(0.2))];
    let heap = ResourceSeries { sites, ..series(Resource::Heap, track(1.0)) };
    [inspection("a", Runtime::Node, vec![heap, memory(5, 0.0, None)])]
}

/// Times of the collections in a real service that leaks 16 KiB in each request.
const RARE_COLLECTIONS: [u32; 8] = [0, 10, 25, 45, 70, 120, 205, 285];

#[test]
fn heap_that_grows_too_fast_for_ten_collections_leaks() {
    let eleven = [0, 5, 10, 15, 25, 35, 55, 80, 120, 190, 290];
    for seconds in [&RARE_COLLECTIONS[..6], &RARE_COLLECTIONS[..], &eleven[..]] {
        let pod = rarely_collected(seconds, |at| 16.0 + 0.78 * at);
        expect(&pod, Outcome::Failed, "pod a leaks 2.74 GiB of heap per hour");
        expect(&pod, Outcome::Failed, "in fetch (index.js:1)");
    }
}

#[test]
fn few_collections_of_warm_up_or_slow_growth_prove_no_leak() {
    let pods = [
        rarely_collected(&RARE_COLLECTIONS, |at| 16.0 + 0.78 * at.min(205.0)),
        rarely_collected(&RARE_COLLECTIONS, |at| 240.0 - 224.0 * (-at / 90.0).exp()),
        rarely_collected(&RARE_COLLECTIONS, |at| if at < 100.0 { 16.0 } else { 240.0 }),
        rarely_collected(&RARE_COLLECTIONS, |at| 16.0 + 0.1 * at),
        // A new pod loads its data.
        rarely_collected(&[0, 10, 20, 30, 40, 50], |at| 16.0 + 4.0 * at),
    ];
    for pod in pods {
        expect(&pod, Outcome::Inconclusive, "no pod has enough samples of its heap");
    }
}

/// Returns the slow leak of a heap of 20 MiB after four minutes, in which one site has some MiB and the others lose some.
fn find_slow_leak(own: fn(f64) -> f64, others: fn(f64) -> f64) -> Option<soak_api::checkpoint::SlowLeak> {
    let sites = vec![site("main.trace", false, track(4, |at| own(at) * MIB))];
    let heap = ResourceSeries { sites, ..series(Resource::Heap, track(4, |at| (20.0 + own(at) - others(at)) * MIB)) };
    let pod = inspection("a", Runtime::Go, vec![heap]);
    slow::find(&judge::judge(&[&pod], &PodLeaksMonitor::default(), &NO_RESIDUES))
}

#[test]
fn steady_growth_of_half_the_smallest_leak_is_slow_leak() {
    let found = find_slow_leak(|minutes| minutes, |_| 0.0).unwrap();
    let (mebibytes, minutes) = ((found.per_hour / MIB).round(), (60.0 * found.hours_to_decide).round());
    assert_eq!((found.site.as_str(), mebibytes, minutes), ("main.trace", 60.0, 10.0));
}

#[test]
fn smaller_growth_warm_up_step_and_full_cache_are_no_slow_leak() {
    assert_eq!(find_slow_leak(|minutes| minutes / 2.0, |_| 0.0), None);
    assert_eq!(find_slow_leak(|minutes| 3.0 * minutes.min(2.0), |_| 0.0), None);
    assert_eq!(find_slow_leak(|minutes| if minutes < 3.0 { 0.0 } else { 3.0 }, |_| 0.0), None);
    assert_eq!(find_slow_leak(|minutes| minutes, |minutes| minutes), None);
}
