//! Runs with `criteria.release`: errors that are older than the release, accepted changes, and the pods that prove the versions.

use std::time::Duration;

use serde_json::{Value, json};

use super::world::{RATE, World, merge};
use soak_analysis::{
    load::{Tally, Tick, cause},
    release::{Responses, Shape},
};
use soak_api::{RunState, checkpoint::RunPhase};
use soak_plan::monitor::{MonitorObservation, PodImage, SubjectEvaluation};

/// The phases `old`, `new` and `again` are compared. The versions change in those between them.
const PHASES: [(&str, u64); 5] = [("old", 30), ("rollout", 10), ("new", 30), ("rollback", 10), ("again", 30)];

type Edit = fn(&mut Tick);

/// Returns 0 before the release, 1 with it, and 2 after the rollback.
const fn period(second: u64) -> usize {
    (second > 35) as usize + (second > 75) as usize
}

/// Adds the requests of one second with the status for their period.
fn respond(tick: &mut Tick, name: &str, statuses: [u16; 3], bodies: &[Value; 2]) {
    let period = period(tick.number);
    let (status, mut tally) = (cause::status(statuses[period]), Tally::default());
    let has_failed = statuses[period] >= 400;
    (0..RATE).for_each(|_| tally.record(Duration::from_millis(2), has_failed.then_some(&*status)));
    tick.requests.insert(name.into(), tally);
    if has_failed {
        tick.failing = Some([tick.from, tick.until].into());
    } else {
        let shape = Shape::read(&bodies[period % 2]).0;
        tick.responses.insert(name.into(), Responses { statuses: [(status, RATE)].into(), shape });
    }
}

fn cart(tick: &mut Tick, statuses: [u16; 3]) {
    respond(tick, "cart", statuses, &[json!({}), json!({})]);
}

fn spec(release: Value) -> Value {
    let phases = PHASES.map(|(name, seconds)| json!({"name": name, "steps": [{"name": name, "sleep": {"duration": format!("{seconds}s")}}]}));
    let requests =
        json!([{"name": "home", "url": "http://shop/"}, {"name": "cart", "url": "http://shop/carts/7?full"}]);
    json!({
        "cycles": 1, "phases": phases, "loads": [{"name": "shop", "rate": RATE, "http": {"requests": requests}}],
        "monitors": [{"name": "pods", "podHealth": {}}, {"name": "logs", "podLogs": {"patterns": ["^Traceback"], "policy": "FailCycle"}}],
        "criteria": {
            "checks": [{"name": "errors", "metric": "loads.shop", "statistic": "FailureRate", "max": "0%"}],
            "release": merge(json!({"phase": "new", "comparedWith": ["old", "again"], "monitor": "pods"}), release),
        },
    })
}

/// Pods and logs of a gate, by its period.
#[derive(Clone, Copy)]
struct Pods {
    images: [(&'static str, &'static str); 3],
    counts: [usize; 3],
    logs_errors: [bool; 3],
}

const PODS: Pods =
    Pods { images: [("shop:1", "a"), ("shop:2", "b"), ("shop:1", "a")], counts: [2; 3], logs_errors: [false; 3] };

fn run(release: Value, edit: Edit, pods: Pods) -> RunState {
    let mut world = World::new(spec(release));
    world.edit_tick = edit;
    for second in 0..300 {
        let (now, period) = (world.now, period(second));
        for monitor in world.plan().monitors.clone() {
            let observation =
                world.monitors.entry(monitor.name.clone()).or_insert_with(|| MonitorObservation::new(&monitor, now));
            let has_match = monitor.name == "logs" && pods.logs_errors[period] && second % 10 == 0;
            let line = SubjectEvaluation {
                name: "shop-0".into(),
                matched_rules: vec![(0, "a match".into())],
                ..SubjectEvaluation::default()
            };
            observation.update(now, Ok(Vec::from_iter(has_match.then_some(line))), true);
            observation.has_subjects = Some(true);
            observation.read_at = Some(now);
            let (image, digest) = pods.images[period];
            let pod = |index| PodImage {
                pod: format!("shop-{index}"),
                image: image.into(),
                digest: digest.split(' ').cycle().nth(index).map(str::to_owned),
                is_serving: true,
                is_selected: true,
            };
            observation.images = (0..pods.counts[period]).map(pod).collect();
        }
        if second % 40 == 39 {
            world.crash();
        }
        let status = world.advance_seconds(1);
        if status.phase.is_final() {
            return status;
        }
    }
    panic!("the run has not finished");
}

#[track_caller]
fn expect(status: &RunState, phase: RunPhase, part: &str) {
    assert!(status.phase == phase && status.message.contains(part), "{:?}: {}", status.phase, status.message);
}

#[test]
fn changed_response_leads_verdict() {
    let cases: [(Edit, &str); 3] = [
        (|tick| cart(tick, [200, 401, 200]), "status 401 instead of status 200"),
        (|tick| cart(tick, [200, 302, 200]), "a redirect with status 302 instead of status 200"),
        (
            |tick| respond(tick, "cart", [200; 3], &[json!([{"price": 1}]), json!([{"cents": 1}])]),
            "[].price is missing",
        ),
    ];
    for (edit, change) in cases {
        let start =
            format!("check release/responses failed: version 2 responds differently than 1: GET /carts/7: {change}");
        let status = run(json!({}), edit, PODS);
        assert!(status.phase == RunPhase::Failed && status.message.starts_with(&start), "{}", status.message);
        for accepted in ["cart", "GET /carts/{id}", "/carts/7"] {
            expect(
                &run(json!({"accept": [accepted]}), edit, PODS),
                RunPhase::Succeeded,
                "accepted changes: GET /carts/7",
            );
        }
        expect(&run(json!({"accept": ["POST /carts/7", "GET /: price", "ice"]}), edit, PODS), RunPhase::Failed, change);
    }
    for accepted in ["price", "[].price", "GET /carts/7: [].price"] {
        expect(&run(json!({"accept": [accepted]}), cases[2].0, PODS), RunPhase::Succeeded, "accepted changes");
    }
    expect(
        &run(json!({"accept": ["cart"]}), |tick| cart(tick, [200, 500, 200]), PODS),
        RunPhase::Failed,
        "check errors failed",
    );
}

#[test]
fn only_errors_that_are_older_than_release_are_excused() {
    let fixed: Edit = |tick| cart(tick, [500, 200, 500]);
    let status = run(json!({}), fixed, Pods { logs_errors: [true, false, true], ..PODS });
    expect(&status, RunPhase::Succeeded, "the release fixes GET /carts/7; ");
    expect(&status, RunPhase::Succeeded, "errors of GET /carts/7 that are older than the release");
    expect(&run(json!({}), fixed, Pods { logs_errors: [true; 3], ..PODS }), RunPhase::Failed, "LogMatched");
    let healthy: Edit = |tick| cart(tick, [200; 3]);
    expect(
        &run(json!({}), healthy, Pods { logs_errors: [false, false, true], ..PODS }),
        RunPhase::Failed,
        "LogMatched",
    );

    let cases: [(Edit, RunPhase, &str); 7] = [
        (healthy, RunPhase::Succeeded, "3 of 3 checks succeeded"),
        (
            |tick| cart(tick, [500; 3]),
            RunPhase::Succeeded,
            "not tested: GET /carts/7 (because of errors with both versions)",
        ),
        (|tick| cart(tick, [200, 401, 401]), RunPhase::Inconclusive, "the credentials seem to have expired"),
        (|tick| cart(tick, [200, 500, 401]), RunPhase::Failed, "failed"),
        (|tick| cart(tick, [200, 200, 500]), RunPhase::Failed, "check errors failed"),
        (|tick| cart(tick, [500, 200, 503]), RunPhase::Failed, "check errors failed"),
        (
            |tick| ["home", "cart"].into_iter().for_each(|name| respond(tick, name, [404; 3], &[json!({}), json!({})])),
            RunPhase::Inconclusive,
            "errors with both versions",
        ),
    ];
    for (edit, phase, part) in cases {
        expect(&run(json!({}), edit, PODS), phase, part);
    }
}

#[test]
fn pods_must_prove_two_versions_in_comparable_phases() {
    let with = |images| Pods { images, ..PODS };
    let (old, new) = (("shop:1", "a"), ("shop:2", "b"));
    for (pods, phase, part) in [
        (with([("mirror/shop@a", "a"), ("mirror/shop@b", "b"), ("mirror/shop@a", "a")]), RunPhase::Succeeded, ""),
        (
            with([old, old, old]),
            RunPhase::Inconclusive,
            "pod shop-0 runs shop:1 in the period new, as in the period old",
        ),
        (with([old, new, new]), RunPhase::Inconclusive, "runs shop:2 in the period again"),
        (with([old, ("shop:1", "b"), old]), RunPhase::Inconclusive, "has moved, so pod shop-0 now runs b instead of a"),
        (with([old, ("shop:2", "b c"), old]), RunPhase::Inconclusive, "shop:2 run different builds, b and c"),
        (Pods { counts: [2, 4, 2], ..PODS }, RunPhase::Inconclusive, "they had 2 to 4 pods"),
        (Pods { counts: [20, 19, 20], ..PODS }, RunPhase::Succeeded, ""),
        (Pods { counts: [0; 3], ..PODS }, RunPhase::Inconclusive, "has seen no running pod"),
    ] {
        let status = run(json!({}), |tick| cart(tick, [200; 3]), pods);
        expect(&status, phase, part);
        assert_eq!(status.cycles.failed, 0);
    }
}

#[test]
fn invalid_release_names_its_field() {
    for (release, expected) in [
        (json!({"phase": "next"}), "release.phase: phase next does not exist"),
        (json!({"comparedWith": ["again", "old"]}), "release.comparedWith: must start with a phase before new"),
        (json!({"comparedWith": []}), "release.comparedWith: must have 1 to 3 phases"),
        (json!({"monitor": "logs"}), "release.monitor: must be the name of a podHealth monitor"),
    ] {
        let error = super::world::parse(spec(release)).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
