//! Tests of loads with simulated workers.

use super::{
    world::{RATE, merge, parse},
    *,
};
use soak_analysis::{
    content::{Content, MixUps},
    load::{Tally, Tick, cause},
    writes::{Audit, Fate, WriteTick},
};
use soak_api::{Reason, checkpoint::Failure};
use soak_plan::WorkerState;

fn load(fields: Value) -> Value {
    merge(
        json!({"workers": 2, "rate": 2 * RATE, "http": {"requests": [{"name": "home", "url": "http://shop/"}]}}),
        fields,
    )
}

/// Returns a run whose cycles take a minute, under the load `shop`.
fn under_load(cycles: u32, fields: Value) -> Value {
    let phases = json!([{"name": "work", "steps": [{"name": "wait", "sleep": {"duration": "1m"}}]}]);
    json!({"cycles": cycles, "phases": phases, "loads": [load(merge(json!({"name": "shop"}), fields))]})
}

fn counted(world: &World) -> u64 {
    world.status().loads[0].totals.total().requests
}

#[test]
fn crash_at_any_time_neither_loses_nor_doubles_requests() {
    for reconciles in 0..70 {
        let mut world = World::new(under_load(2, json!({})));
        for _ in 0..reconciles {
            if !world.reconcile() && !world.status().phase.is_final() {
                world.advance_time();
            }
        }
        world.reconcile_until_crash(reconciles % 3);
        world.crash();
        world.now += TimeDelta::minutes(5);
        world.restarted_at = Some(world.now);
        let status = world.run_for(HOUR);
        assert_eq!(status.phase, RunPhase::Succeeded, "after {reconciles}: {}", status.message);
        assert_eq!((counted(&world), world.workers.len()), (world.sent_requests(), 2), "after {reconciles}");
        assert_eq!(world.sending_workers(), 0);
    }
}

#[test]
fn lost_worker_is_replaced_and_only_short_run_misses_its_share() {
    for (cycles, phase) in [(3, RunPhase::Inconclusive), (60, RunPhase::Succeeded)] {
        let mut world = World::new(under_load(cycles, json!({})));
        world.advance_seconds(20);
        world.workers.get_mut(&1).unwrap().end = Some((world.now, None));
        let status = world.run_for(DAY);
        assert_eq!((status.phase, world.workers.len()), (phase, 3), "{}", status.message);
        assert!(status.message.contains("1 lost workers (it has not reported for 30s"), "{}", status.message);
        assert_eq!(counted(&world), world.sent_requests());
    }
}

#[test]
fn replacement_that_never_starts_is_replaced_too() {
    for (reason, seconds) in [(Reason::NodeLost, 30), (Reason::Starting, 300)] {
        let mut world = World::new(under_load(60, json!({})));
        world.advance_seconds(20);
        world.workers.get_mut(&1).unwrap().end = Some((world.now, None));
        while world.workers.len() < 3 {
            if !world.reconcile() {
                world.advance_time();
            }
        }
        let replacement = world.workers.get_mut(&3).unwrap();
        let failure = Failure { reason, ..Failure::default() };
        (replacement.end, replacement.state) = (Some((world.now, None)), WorkerState::Pending(failure));
        world.advance_seconds(seconds - 1);
        assert_eq!(world.sending_workers(), 1);
        world.advance_seconds(10);
        assert_eq!(world.sending_workers(), 2);
        world.run_for(DAY);
        assert_eq!((counted(&world), world.workers.len()), (world.sent_requests(), 4));
    }
}

#[test]
fn suspending_aborting_and_deleting_stop_load() {
    let mut world = World::new(under_load(5, json!({})));
    world.advance_seconds(20);
    world.edit(json!({"suspend": true}));
    assert!(world.advance_seconds(120).suspended_at.is_some());
    assert_eq!(world.sending_workers(), 0);
    world.edit(json!({"suspend": false}));
    world.advance_seconds(5);
    assert_eq!(world.sending_workers(), 2);

    let (mut aborted, mut deleted) = (world.clone(), world.clone());
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded, "a suspension is no missing load");
    aborted.edit(json!({"abort": true}));
    assert_eq!(aborted.run_for(TimeDelta::seconds(10)).phase, RunPhase::Aborted);
    deleted.delete();
    deleted.run_for(TimeDelta::seconds(10));
    assert!(deleted.deleted);
    for world in [world, aborted, deleted] {
        assert_eq!((world.sending_workers(), counted(&world)), (0, world.sent_requests()));
    }
}

#[test]
fn wrong_data_in_last_tick_fails_run() {
    type Edit = fn(&mut Tick);
    let edits: [(Edit, &str); 2] = [
        (
            |tick| {
                if tick.end.is_some() {
                    let mix_ups = Some(MixUps { count: 1, at: tick.from, ..MixUps::default() });
                    tick.content = Some(Content { compared: 1, mix_ups, ..Content::default() }.into());
                }
            },
            "wrong-response/foreign",
        ),
        (
            |tick| {
                if tick.end.is_some() {
                    let audits = vec![Audit { at: tick.from, fate: Fate::Alternating }; 3];
                    tick.writes.insert("new".into(), WriteTick { acknowledged: 3, audits, ..WriteTick::default() });
                }
            },
            "lost-write",
        ),
    ];
    for (edit, id) in edits {
        let write = json!({"name": "new", "url": "http://shop/items", "body": "{token}", "readPath": "/items/{id}"});
        let mut world = World::new(under_load(
            1,
            json!({"http": {"requests": [{"name": "home", "url": "http://shop/"}], "checkResponses": true, "writes": {"requests": [write]}}}),
        ));
        world.edit_tick = edit;
        let status = world.run_for(HOUR);
        assert_eq!((status.phase, &*status.findings[0].id), (RunPhase::Failed, id), "{}", status.message);
    }
}

#[test]
fn load_that_never_works_fails_before_first_cycle() {
    let mut world = World::new(under_load(5, json!({})));
    world.downtime = Some(world.now..world.now + DAY);
    let status = world.run_for(TimeDelta::seconds(10));
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "LoadFailed"));
    assert!(status.message.contains("with the name home succeeded: connection refused"), "{}", status.message);
    assert_eq!((status.cycles.completed, world.sending_workers()), (0, 0));
}

#[test]
fn request_that_never_works_is_named_with_option_that_leaves_it_out() {
    let requests = ["home", "watch"].map(|name| json!({"name": name, "url": "http://shop/"}));
    let mut world = World::new(under_load(5, json!({"http": {"requests": requests}})));
    world.edit_tick = |tick| {
        // A request that hangs ends only at its timeout.
        if tick.number > 10 {
            let tally = tick.requests.entry("watch".into()).or_default();
            tally.record(std::time::Duration::from_secs(10), Some(soak_analysis::load::cause::TIMEOUT));
        }
    };
    let status = world.advance_seconds(20);
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "LoadFailed"));
    assert!(
        status.message.contains("name watch succeeded") && status.message.contains("--exclude watch"),
        "{}",
        status.message
    );
}

#[test]
fn checks_judge_requests_after_warm_up() {
    let verdict = |downtime: std::ops::Range<i64>, latency: &str| {
        let checks = json!([
            {"name": "errors", "metric": "loads.shop", "statistic": "FailureRate", "max": "1%"},
            {"name": "latency", "metric": "loads.shop.requests.home.latency", "statistic": "P95", "max": latency},
            {"name": "rate", "metric": "loads.shop.rate", "statistic": "Mean", "min": 19},
        ]);
        let mut world =
            World::new(merge(under_load(2, json!({"warmUp": "30s"})), json!({"criteria": {"checks": checks}})));
        world.downtime =
            Some(world.now + TimeDelta::seconds(downtime.start)..world.now + TimeDelta::seconds(downtime.end));
        let status = world.run_for(HOUR);
        (status.phase, status.message.split(':').next().unwrap().to_owned())
    };
    assert_eq!(verdict(10..20, "102ms").0, RunPhase::Succeeded);
    assert_eq!(verdict(60..70, "102ms"), (RunPhase::Failed, "check errors failed".into()));
    assert_eq!(verdict(10..20, "98ms"), (RunPhase::Failed, "check latency failed".into()));
}

#[test]
fn rate_of_zero_with_confidence_fails_or_is_inconclusive() {
    let checks = json!([{"name": "errors", "metric": "loads.shop", "statistic": "FailureRate", "max": "0%"}]);
    let spec = merge(under_load(2, json!({})), json!({"criteria": {"confidence": "95%", "checks": checks}}));
    for (failing_seconds, phase) in [(0, RunPhase::Inconclusive), (1, RunPhase::Failed)] {
        let mut world = World::new(spec.clone());
        let from = world.now + TimeDelta::seconds(30);
        world.downtime = Some(from..from + TimeDelta::seconds(failing_seconds));
        let status = world.run_for(HOUR);
        assert_eq!(status.phase, phase, "{}", status.message);
        assert!(status.message.contains("no number of requests proves a rate of 0"), "{}", status.message);
    }
}

#[test]
fn high_failure_rate_stops_load() {
    let mut world = World::new(under_load(60, json!({"stopAtFailureRate": "50%"})));
    world.downtime = Some(world.now + TimeDelta::seconds(30)..world.now + DAY);
    let status = world.run_for(TimeDelta::minutes(1));
    assert!(status.phase == RunPhase::Failed && status.message.contains("stopAtFailureRate"), "{}", status.message);
}

#[test]
fn long_load_step_has_no_default_timeout_and_later_step_reads_its_results() {
    let condition = format!("loads.spike.requests == {} && loads.spike.p99Seconds < 0.102", 2 * RATE * 7_200);
    let steps = json!([
        {"name": "spike", "load": load(json!({"duration": "2h"}))},
        {"name": "judge", "assert": {"conditions": [{"expression": condition}]}},
    ]);
    let status = World::new(spec_with_steps(steps)).run_for(DAY);
    assert_eq!(status.phase, RunPhase::Succeeded, "{}", status.message);
}

#[test]
fn background_load_ends_with_its_phase() {
    let steps = json!([{"name": "noise", "background": true, "load": load(json!({}))}, pod("say")]);
    let mut world = World::new(merge(spec_with_steps(steps), json!({"cycles": 3})));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
    assert_eq!((world.workers.len(), world.sending_workers(), counted(&world)), (6, 0, world.sent_requests()));
}

#[test]
fn status_and_its_writes_do_not_grow_with_time() {
    let phases = json!([{"name": "work", "steps": [{"name": "wait", "sleep": {"duration": "1h"}}]}]);
    let mut world = World::new(merge(under_load(99, json!({"workers": 10})), json!({"phases": phases})));
    let mut measure = |time| {
        let (writes, status) = (world.writes, world.run_for(time));
        (serde_json::to_vec(&status.loads).unwrap().len(), world.writes - writes)
    };
    let ((early_bytes, writes), (late_bytes, _)) = (measure(TimeDelta::minutes(12)), measure(TimeDelta::minutes(36)));
    assert!(writes <= 12 * 13, "{writes} writes");
    assert!(late_bytes < early_bytes * 11 / 10, "{early_bytes} and then {late_bytes} bytes");
}

#[test]
fn invalid_load_names_field_and_cure() {
    for (fields, expected) in [
        (json!({"rate": null}), "spec.loads[0].rate: "),
        (json!({"k6": {"image": "k6", "script": "x"}}), "exactly one of http, grpc, tcp, k6 and locust"),
        (json!({"http": null, "k6": {"image": "k6", "script": "x"}}), "spec.loads[0].rate: "),
        (json!({"minShare": "101%"}), "spec.loads[0].minShare: must be a percentage"),
    ] {
        let error = parse(under_load(1, fields)).map(drop).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    let steps = json!([{"name": "spike", "load": load(json!({"duration": "1m", "wokers": 2}))}]);
    let error = parse(spec_with_steps(steps)).map(drop).unwrap_err().to_string();
    assert!(error.contains("steps[0].load") && error.contains("workers"), "{error}");
}

/// Returns the status of a run whose requests fail from the tenth second on.
fn mostly_failing(spec: Value) -> soak_api::RunState {
    let mut world = World::new(spec);
    world.downtime = Some(world.now + TimeDelta::seconds(10)..world.now + DAY);
    world.run_for(HOUR)
}

#[test]
fn load_that_nothing_judges_fails_if_most_requests_do() {
    let status = mostly_failing(under_load(1, json!({})));
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "CriteriaNotMet"));
    assert!(status.message.contains("failed outside of faults, and no check allows that"), "{}", status.message);
    assert_eq!(parse(under_load(1, json!({}))).unwrap().unjudged_loads().count(), 1);

    let mut world = World::new(under_load(1, json!({})));
    world.downtime = Some(world.now + TimeDelta::seconds(10)..world.now + TimeDelta::seconds(30));
    assert_eq!(world.run_for(HOUR).phase, RunPhase::Succeeded);
}

fn with_ticks(edit: fn(&mut Tick)) -> soak_api::RunState {
    let mut world = World::new(under_load(1, json!({})));
    world.edit_tick = edit;
    world.run_for(HOUR)
}

fn home(tick: &mut Tick) -> &mut Tally {
    tick.requests.get_mut("home").unwrap()
}

#[test]
fn invented_ids_are_named_but_wrong_credentials_prove_nothing() {
    let status = with_ticks(|tick| {
        let served = home(tick).clone();
        home(tick).client_errors = RATE;
        tick.requests.insert("list".into(), served);
    });
    assert!(
        status.phase == RunPhase::Succeeded && status.message.contains("home only ever got a 4xx"),
        "{}",
        status.message
    );
    let status = with_ticks(|tick| {
        let tally = home(tick);
        (tally.client_errors, tally.denied) = (RATE, RATE);
    });
    assert!(
        status.phase != RunPhase::Succeeded && status.message.contains("the credentials are wrong"),
        "{}",
        status.message
    );
}

#[test]
fn verdict_quotes_most_frequent_text_of_script() {
    let status = with_ticks(|tick| {
        for text in [&format!("order {} is missing", tick.number), "the cart is empty", "the cart is empty"] {
            home(tick).record(std::time::Duration::ZERO, Some(cause::OTHER));
            tick.messages.add(text, 1);
        }
    });
    assert!(status.message.contains("Other, most often: the cart is empty)"), "{}", status.message);
}

#[test]
fn check_or_expression_decides_about_its_load_and_verdict_names_failing_request() {
    let check = json!({"name": "errors", "metric": "loads.shop", "statistic": "FailureRate", "max": "95%"});
    let steps = json!([
        {"name": "wait", "sleep": {"duration": "1m"}},
        {"name": "judge", "assert": {"conditions": [{"expression": "loads.shop.failureRate < 0.95"}]}},
    ]);
    for fields in [json!({"criteria": {"checks": [check]}}), json!({"phases": [{"name": "work", "steps": steps}]})] {
        let spec = merge(under_load(1, json!({})), fields);
        assert_eq!(parse(spec.clone()).unwrap().unjudged_loads().count(), 0);
        let status = mostly_failing(spec);
        assert!(
            status.phase == RunPhase::Succeeded && status.message.contains("calls of home failed"),
            "{}",
            status.message
        );
    }
}

#[test]
fn only_outputs_of_load_step_judge_it() {
    for (expression, unjudged) in [("steps.spike.attempt == 1", 1), ("steps.spike.outputs.failures == 0", 0)] {
        let steps = json!([
            {"name": "spike", "load": load(json!({"duration": "1m"}))},
            {"name": "judge", "assert": {"conditions": [{"expression": expression}]}},
        ]);
        assert_eq!(parse(spec_with_steps(steps)).unwrap().unjudged_loads().count(), unjudged, "{expression}");
    }
}

#[test]
fn script_that_fails_when_it_is_stopped_fails_run() {
    let steps = json!([
        {"name": "noise", "background": true, "load": load(json!({}))},
        {"name": "wait", "sleep": {"duration": "1m"}},
    ]);
    for spec in [under_load(1, json!({})), merge(spec_with_steps(steps), json!({"cycles": 1}))] {
        let mut world = World::new(spec);
        world.advance_seconds(20);
        world.workers.get_mut(&1).unwrap().failure_at_stop = Some("wrong balance");
        let status = world.run_for(HOUR);
        assert!(status.phase == RunPhase::Failed && status.message.contains("wrong balance"), "{}", status.message);
    }
}

#[test]
fn verdict_says_that_script_of_lost_worker_started_again() {
    let mut world =
        World::new(under_load(1, json!({"rate": null, "http": null, "k6": {"image": "k6", "script": "x"}})));
    world.advance_seconds(20);
    world.workers.get_mut(&1).unwrap().end = Some((world.now, Some(soak_analysis::load::End::Stopped)));
    let message = world.run_for(HOUR).message;
    assert!(
        message.contains("1 lost workers (the pod was deleted or evicted; their script started again)"),
        "{message}"
    );
}

#[test]
fn load_that_was_always_rejected_proves_nothing() {
    type Edit = fn(&mut soak_analysis::load::Tick);
    let cases: [(Edit, RunPhase); 3] = [
        (|tick| tick.requests.values_mut().for_each(|it| it.client_errors = it.requests), RunPhase::Inconclusive),
        // One operation of the API works.
        (|tick| tick.requests.values_mut().for_each(|it| it.client_errors = it.requests - 1), RunPhase::Succeeded),
        // A 404 in `expectedStatus` is an ordinary success.
        (|_| {}, RunPhase::Succeeded),
    ];
    for (edit, phase) in cases {
        let mut world = World::new(under_load(2, json!({})));
        world.edit_tick = edit;
        let status = world.run_for(HOUR);
        assert_eq!(status.phase, phase, "{}", status.message);
        assert_eq!(status.message.contains("no request got a 2xx or 3xx"), phase == RunPhase::Inconclusive);
    }
}
