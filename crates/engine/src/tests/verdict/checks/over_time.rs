//! Checks with a window, of a part of the time, and of the change or the growth of a percentile.

use super::*;
use RunPhase::{Failed, Inconclusive, Succeeded};

const LATENCY: &str = "loads.shop.latency";

fn sleep(name: &str, duration: &str) -> Value {
    json!({"name": name, "steps": [{"name": "wait", "sleep": {"duration": duration}}]})
}

/// Returns a run with one worker and one check.
fn under_load(phases: Value, fields: Value) -> Value {
    let load = json!({"name": "shop", "rate": 10, "http": {"requests": [{"name": "home", "url": "http://shop/"}]}});
    let mut spec = json!({"cycles": 1, "loads": [load], "criteria": check(merge(json!({"metric": LATENCY}), fields))});
    spec["phases"] = phases;
    spec
}

fn five_minutes(fields: Value, latency: fn(u64, u64) -> u64) -> World {
    let mut world = World::new(under_load(json!([sleep("work", "5m")]), fields));
    world.latency = latency;
    world
}

/// Ten seconds in which each request takes 8 s.
fn stall(tick: u64, _: u64) -> u64 {
    if (200..210).contains(&tick) { 8_000 } else { 30 }
}

#[test]
fn stall_fails_only_window_and_is_named_also_after_crash() {
    let p95 = |fields| merge(json!({"statistic": "P95", "max": "250ms"}), fields);
    expect(&five_minutes(p95(json!({})), stall).run_for(HOUR), Succeeded, "is 30");
    for crash_at in [20, 205, 290] {
        let mut world = five_minutes(p95(json!({"window": "30s"})), stall);
        let stalled_at = world.now + TimeDelta::seconds(200);
        world.advance_seconds(crash_at);
        world.crash();
        world.now += TimeDelta::seconds(100);
        world.restarted_at = Some(world.now);
        let status = world.run_for(HOUR);
        let window = status.check_results()[0].evidence.window.unwrap();
        assert!((window.from..window.until).contains(&stalled_at), "{window:?}");
        expect(
            &status,
            Failed,
            &format!("in the worst 30s, {}, is 8 s (300 samples)", soak_api::format::time_range(window)),
        );
    }
    expect(&five_minutes(p95(json!({"window": "30s"})), |_, _| 30).run_for(HOUR), Succeeded, "is 30 ms (300 samples)");
}

#[test]
fn window_never_succeeds_without_samples() {
    for (fields, part) in [
        (json!({"window": "10m"}), "less than the window of 10m"),
        (json!({"window": "5s"}), "no window of 5s has 100 samples"),
        (json!({"window": "1m", "outside": {"phase": "work"}}), "outside of the phase work is unknown"),
    ] {
        let fields = merge(json!({"statistic": "P99", "max": "1s"}), fields);
        expect(&five_minutes(fields, |_, _| 30).run_for(HOUR), Inconclusive, part);
    }
}

#[test]
fn window_judges_rate() {
    for (min, phase) in [(9, Succeeded), (11, Failed)] {
        let fields = json!({"metric": "loads.shop.rate", "statistic": "Mean", "window": "1m", "min": min});
        expect(&five_minutes(fields, |_, _| 30).run_for(HOUR), phase, "is 10 (");
    }
}

/// Executes a run whose step `slow` starts after 31 s, and whose fault lasts from second 40 to 50. The run ends 60 s later. Requests fail in
/// the seconds of `downtime`.
fn with_fault(fields: Value, downtime: std::ops::Range<i64>, latency: fn(u64, u64) -> u64) -> RunState {
    let fault = json!({"name": "fault", "steps": [{"name": "slow", "inject": {"template": {}}}]});
    let mut world = World::new(under_load(json!([sleep("before", "30s"), fault, sleep("after", "1m")]), fields));
    let start = world.now;
    let at = |second| start + TimeDelta::seconds(second);
    (world.downtime, world.latency) = (Some(at(downtime.start)..at(downtime.end)), latency);
    inject(world, TimeDelta::seconds(9))
}

/// Executes a run. Each of its faults starts some time after its step, and lasts ten seconds.
fn inject(mut world: World, delay: TimeDelta) -> RunState {
    let mut starts = std::collections::BTreeMap::new();
    while !world.status().phase.is_final() {
        for (key, _) in live_attempts(&world.status()).into_iter().filter(|(key, _)| key.step == "slow") {
            let since = *starts.entry(key.attempt).or_insert(world.now + delay);
            let observation = if world.now < since + TimeDelta::seconds(10) {
                StepObservation::Running { since: (since <= world.now).then_some(since), message: String::new() }
            } else {
                StepObservation::Finished(returning(json!({"injectedAt": since, "revertedAt": world.now})))
            };
            world.step_observations.insert(key, observation);
        }
        if !world.reconcile() {
            world.now += TimeDelta::seconds(1);
        }
    }
    world.status()
}

#[test]
fn time_between_repeated_faults_is_calm() {
    for (downtime, phase) in
        [(22..35, Succeeded), (82..95, Succeeded), (142..155, Succeeded), (60..61, Failed), (175..176, Failed)]
    {
        let fields =
            json!({"metric": "loads.shop", "statistic": "FailureRate", "during": {"faults": "None"}, "max": "0%"});
        let entry = json!({"name": "slow", "phase": "work", "initialDelay": "20s", "interval": "1m", "template": {}});
        let mut world =
            World::new(merge(under_load(json!([sleep("work", "3m")]), fields), json!({"injections": [entry]})));
        world.downtime =
            Some(world.now + TimeDelta::seconds(downtime.start)..world.now + TimeDelta::seconds(downtime.end));
        expect(&inject(world, TimeDelta::zero()), phase, "outside of faults is");
    }
}

#[test]
fn fault_includes_its_aftermath_but_no_later_failure() {
    let errors = |during: Value, downtime| {
        with_fault(
            json!({"metric": "loads.shop", "statistic": "FailureRate", "during": during, "max": "0%"}),
            downtime,
            |_, _| 30,
        )
    };
    let (calm, slow) = (|| json!({"faults": "None"}), || json!({"injection": "slow"}));
    expect(&errors(calm(), 38..55), Succeeded, "Failure rate of loads.shop outside of faults is 0 %");
    expect(&errors(calm(), 40..70), Failed, "outside of faults");
    expect(&errors(calm(), 10..11), Failed, "outside of faults");
    expect(&errors(slow(), 40..50), Failed, "during the fault slow is 8");
    expect(&errors(slow(), 54..56), Failed, "during the fault slow");
    expect(&errors(slow(), 80..90), Succeeded, "is 0 %");
    expect(&errors(json!({"phase": "before"}), 33..50), Succeeded, "during the phase before is 0 %");
    expect(&errors(json!({"phase": "after"}), 80..81), Failed, "during the phase after");
    let period = errors(calm(), 80..84).check_results()[0].evidence.periods[0];
    assert!(period.until - period.from < TimeDelta::seconds(10), "{period:?}");
}

#[test]
fn failed_check_counts_only_its_own_requests_by_cause_and_phase() {
    let fields = json!({"metric": "loads.shop", "statistic": "FailureRate", "outside": {"phase": "one"}, "max": "0%"});
    let mut world =
        World::new(under_load(json!([sleep("one", "1m"), sleep("two", "1m"), sleep("three", "1m")]), fields));
    world.downtime = Some(world.now + TimeDelta::seconds(30)..world.now + TimeDelta::seconds(140));
    let status = world.run_for(HOUR);
    let failed = &status.check_results()[0].evidence.failed_requests;
    assert_eq!(failed.by_phase.keys().collect::<Vec<_>>(), ["three", "two"]);
    let total: u64 = failed.by_phase.values().sum();
    assert_eq!(failed.by_cause.values().sum::<u64>(), total);
    assert!((500..=820).contains(&total), "10 requests fail in each of up to 80 seconds: {failed:?}");
}

#[test]
fn calm_time_does_not_dilute_fault_and_fault_does_not_spoil_calm_time() {
    let latency = |statistic: &str, during: Value, latency| {
        with_fault(json!({"statistic": statistic, "during": during, "max": "150ms"}), 0..0, latency)
    };
    let delayed: fn(u64, u64) -> u64 = |tick, _| if (41..=50).contains(&tick) { 230 } else { 30 };
    expect(&latency("P50", Value::Null, delayed), Succeeded, "is 30");
    expect(&latency("P50", json!({"faults": "Any"}), delayed), Failed, "during faults is 230 ms");
    expect(&latency("Max", json!({"faults": "None"}), delayed), Succeeded, "is 30 ms");
    // A request that the fault has blocked ends long after it.
    let blocked: fn(u64, u64) -> u64 = |tick, _| if tick == 75 { 30_000 } else { 30 };
    expect(&latency("Max", json!({"faults": "None"}), blocked), Succeeded, "is 30 ms");
    expect(&latency("Max", json!({"injection": "slow"}), blocked), Failed, "is 30 s");
}

#[test]
fn check_of_fault_does_not_excuse_failures_outside_of_it() {
    let fields =
        json!({"metric": "loads.shop", "statistic": "FailureRate", "during": {"injection": "slow"}, "max": "100%"});
    let status = with_fault(fields, 35..200, |_, _| 30);
    assert!(status.phase == Failed && status.message.contains("no check allows that"), "{}", status.message);
}

#[test]
fn growth_and_change_of_percentile_see_tail() {
    // Only the slowest request of every fifth second changes, which is 2 % of all.
    fn tail(tick: u64, request: u64, slow: u64) -> u64 {
        if request == 1 && tick.is_multiple_of(5) { slow } else { 30 }
    }
    let growth = |latency| {
        let fields = json!({"statistic": "GrowthPerHour", "of": "P99", "max": "50ms"});
        let mut world = World::new(under_load(json!([sleep("work", "20m")]), fields));
        world.latency = latency;
        world.run_for(HOUR)
    };
    expect(
        &growth(|tick, request| tail(tick, request, 90 + tick / 10)),
        Failed,
        "Hourly growth of P99 of loads.shop.latency is 3",
    );
    expect(&growth(|tick, request| tail(tick, request, 90)), Succeeded, "is 0");

    let night = |latency, earlier: Option<&SummaryRecord>| {
        let mut spec =
            under_load(json!([sleep("work", "10m")]), json!({"statistic": "Change", "of": "P99", "max": "20%"}));
        spec["criteria"]["baseline"] = json!({"lastRuns": 7});
        let (mut world, mut data) = (World::new(spec), BaselineData::default());
        if let Some(summary) = earlier {
            baseline::add(world.plan(), &Environment::default(), summary, &mut data).unwrap();
        }
        (world.validation, world.latency) = (Some(Validation::AcceptedWithBaseline(Box::new(data))), latency);
        world.run_for(HOUR)
    };
    let first = night(|tick, request| tail(tick, request, 90), None);
    assert!(baseline::is_candidate(&first), "{}", first.message);
    let summary = SummaryRecord { checks: first.check_results().to_vec(), ..SummaryRecord::default() };
    expect(&night(|tick, request| tail(tick, request, 92), Some(&summary)), Succeeded, "Change of P99 of");
    expect(&night(|tick, request| tail(tick, request, 220), Some(&summary)), Failed, "is 14");
}

#[test]
fn window_of_monitor_finds_bad_seconds_after_setup() {
    let run = |fields: Value, bad: std::ops::Range<u32>| {
        let subjects = |second| {
            let (status, sample) = if bad.contains(&second) { (503, 900.0) } else { (200, 20.0) };
            Some(vec![Subject { name: String::new(), sample: Some(sample), value: json!({"status": status}) }])
        };
        monitored(json!({"http": {"url": "http://shop"}}), merge(json!({"metric": "monitors.m"}), fields), subjects)
    };
    let mean = || json!({"statistic": "Mean", "window": "10s", "max": "200ms"});
    expect(&run(json!({"statistic": "Mean", "max": "200ms"}), 50..55), Succeeded, "is 64 ms");
    expect(&run(mean(), 50..55), Failed, "is 460 ms (10 samples)");
    expect(&run(mean(), 0..10), Succeeded, "is 20 ms");
    expect(&run(json!({"statistic": "FailureRate", "window": "10s", "max": "20%"}), 105..108), Failed, "is 30 %");
}

#[test]
fn invalid_time_names_field_and_cure() {
    let error = |fields: Value, criteria: Value| {
        let mut spec =
            under_load(json!([sleep("work", "1m")]), merge(json!({"statistic": "P99", "max": "1s"}), fields));
        spec["criteria"] = merge(spec["criteria"].take(), criteria);
        parse(spec).map(drop).unwrap_err().to_string()
    };
    for (fields, part) in [
        (json!({"during": {"phase": "wrok"}}), "during.phase: phase wrok does not exist (available: work)"),
        (
            json!({"outside": {"injection": "kill"}}),
            "outside.injection: injection kill does not exist (available: none)",
        ),
        (json!({"during": {"faults": "Any"}}), "during.faults: Any requires"),
        (json!({"during": {}}), "during: phase, injection or faults is required"),
        (json!({"window": "500ms"}), "window: must be at least 1s"),
        (json!({"window": "1m", "statistic": "GrowthPerHour"}), "window: must be unset"),
        (json!({"window": "1m", "metric": "cycle"}), "window: requires a metric of a load or a monitor"),
        (json!({"window": "1m", "metric": "loads.shop.failureRate"}), "use loads.NAME with the statistic FailureRate"),
        (json!({"of": "P99"}), "of: requires the statistic Change or GrowthPerHour"),
    ] {
        let error = error(fields, json!({}));
        assert!(error.contains(part), "{error}");
    }
}

#[test]
fn success_says_what_it_did_not_test() {
    let missing = |status: &soak_api::RunState| {
        let summary = soak_api::records::SummaryRecord::from_status(soak_api::records::RunRef::default(), status);
        soak_findings::find_missing_parts(&summary, &[]).unwrap().message
    };
    let status = five_minutes(json!({"statistic": "Max", "max": "1s"}), |_, _| 30).run_for(HOUR);
    assert_eq!(missing(&status), "not tested: no fault, no leak check");
    let status = five_minutes(json!({"metric": "cycle", "statistic": "Max", "max": "1h"}), |_, _| 30).run_for(HOUR);
    assert!(missing(&status).ends_with("no check reads the load shop"));
    let status = with_fault(json!({"statistic": "Max", "max": "1s"}), 0..0, |_, _| 30);
    assert_eq!(missing(&status), "not tested: no leak check");
}
