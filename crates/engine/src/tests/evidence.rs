//! The rule of a test. Each line that was once false has its test, and so has each healthy service that the rule could make inconclusive.

use std::{cell::Cell, ops::Range, sync::Arc};

use chrono::{DateTime, Utc};

use super::{world::RATE, *};
use soak_analysis::load::{Tally, Tick, Tolerated, cause};
use soak_api::{
    RunState,
    checkpoint::{CpuSample, Inspection, WorkloadState},
    findings::{Ending, RequestEffect, Uncertainty},
    names::label,
};
use soak_plan::monitor::{ContainerReadings, Disturbance, MonitorObservation, Place, Readings, SubjectEvaluation};

/// Result of a request.
#[derive(Clone, Copy)]
enum Response {
    Ok,
    Tolerated(u16),
    Failed(&'static str),
    None,
}

/// Returns the response to a request, by the second of the test and its index in that second.
type Service = fn(i64, u64) -> Response;

type Change = fn(&mut WorkloadState);

const HEALTHY: Service = |_, _| Response::Ok;
/// Seconds of the outage, which follows 100 seconds of steady load.
const OUTAGE: Range<i64> = 102..132;

thread_local! {
    /// The service, and the start of its test. The world takes only a function for its ticks.
    static SERVICE: Cell<(Service, i64)> = const { Cell::new((HEALTHY, 0)) };
}

fn edit_tick(tick: &mut Tick) {
    let ((service, start), mut tally) = (SERVICE.get(), Tally::default());
    for index in 0..RATE {
        let response = service((tick.from - start) / 1_000, index);
        let milliseconds = if matches!(response, Response::Failed(cause::TIMEOUT)) { 10_000 } else { 2 };
        let duration = std::time::Duration::from_millis(milliseconds);
        match response {
            Response::Ok => tally.record(duration, None),
            Response::Failed(cause) => tally.record(duration, Some(cause)),
            Response::None => (tick.started, tick.error) = (0, Some("You must specify the base host".into())),
            Response::Tolerated(status) => {
                tally.record(duration, None);
                *if status < 400 { &mut tally.redirects } else { &mut tally.client_errors } += 1;
                tally.denied += u64::from(status == 401);
                let location = if status < 400 { "/login".into() } else { String::new() };
                tick.tolerated.insert("home".into(), Tolerated { status, location });
            }
        }
    }
    tick.totals = soak_analysis::load::Totals::default();
    tick.requests = (tally.requests > 0).then(|| ("home".to_owned(), tally)).into_iter().collect();
}

/// Circumstances of a test with a steady load, an outage and a kill.
struct Test {
    service: Service,
    /// Seconds in which other programs starve the pod.
    starved: Range<i64>,
    disturbance: Option<(Range<i64>, Place)>,
    /// Change of the workload from second 40.
    change: Change,
    can_inject: bool,
    fields: Value,
}

fn test(service: Service) -> Test {
    Test { service, starved: 0..0, disturbance: None, change: |_| {}, can_inject: true, fields: json!({}) }
}

fn dependency(is_named: bool) -> Place {
    Place::Service { name: "queue".into(), is_named }
}

impl Test {
    fn world(&self) -> World {
        let network = json!({"outgoing": true, "connections": "Reset"});
        let outage =
            json!({"target": {"selector": {}}, "network": network, "recovery": {"load": "users", "examine": true}});
        let sleep = |name: &str, duration: &str| json!({"name": name, "sleep": {"duration": duration}});
        let kill = json!({"name": "kill", "inject": {"template": {"target": {"selector": {}}, "podKill": {}}}});
        let errors = json!({"name": "errors", "metric": "loads.users", "statistic": "FailureRate", "max": "0%", "outside": {"phase": "outages"}});
        let spec = json!({
            "cycles": 1,
            "loads": [{"name": "users", "rate": RATE, "http": {"requests": [{"name": "home", "url": "http://shop/"}]}}],
            "phases": [
                {"name": "serve", "steps": [sleep("serve", "100s")]},
                {"name": "outages", "steps": [{"name": "outage", "inject": {"template": outage}}, sleep("reconnect", "10s")]},
                {"name": "kill", "steps": [kill, sleep("settle", "10s")]},
            ],
            "monitors": [
                {"name": "pods", "podLeaks": {}},
                {"name": "health", "podHealth": {"owner": {"kind": "Deployment", "name": "shop"}, "watchChanges": true}},
            ],
            "criteria": {"checks": [errors]},
        });
        let mut world = World::new(world::merge(spec, self.fields.clone()));
        let parts = json!([
            {"name": "steady load", "steps": ["serve/serve"]},
            {"name": "outage", "steps": ["outages/outage"]},
            {"name": "kill", "steps": ["kill/kill", "kill/settle"]},
        ]);
        let plan = json!({"workloadRef": {"kind": "Deployment", "name": "shop"}, "parts": parts});
        world.run.metadata.annotations = Some([(label::TEST_PLAN.into(), plan.to_string())].into());
        SERVICE.set((self.service, world.now.timestamp_millis()));
        (world.edit_tick, world.ticks_after_stop) = (edit_tick, 3);
        world
    }

    fn observe(&self, world: &mut World, readings: &mut Readings, start: DateTime<Utc>) {
        let (now, second, until) = (world.now, (world.now - start).num_seconds(), world.now.timestamp_millis());
        if second % 5 == 0 {
            let (waited, node_used) = if self.starved.contains(&second) { (4.6, 10.0) } else { (0.0, 2.0) };
            let sample = CpuSample {
                from: until - 5_000,
                until,
                seconds: 5.0,
                used: 0.2,
                waited,
                node_used,
                ..CpuSample::default()
            };
            readings.add_cpu(CpuSample { node_idle: 10.0 - node_used, ..sample });
        }
        let mut workload = WorkloadState {
            uid: "1".into(),
            has_replicas: true,
            images: [("app".into(), "shop:1".into())].into(),
            ..WorkloadState::default()
        };
        if second >= 40 {
            (self.change)(&mut workload);
        }
        let disturbance =
            self.disturbance.clone().filter(|(time, _)| time.start <= second).map(|(time, place)| Disturbance {
                place,
                from: start + TimeDelta::seconds(time.start),
                until: (time.end <= second).then(|| start + TimeDelta::seconds(time.end)),
                cause: "the run other had a fault".into(),
            });
        for monitor in world.plan().monitors.clone() {
            let observation =
                world.monitors.entry(monitor.name.clone()).or_insert_with(|| MonitorObservation::new(&monitor, now));
            if monitor.finds_leaks() {
                let inspection = Inspection { pod: "shop-0".into(), ..Inspection::default() }.into();
                observation.inspections.readings =
                    vec![ContainerReadings { inspection, readings: Arc::new(readings.clone()), have_ended: false }];
            } else {
                (observation.changes.workload, observation.changes.disturbances) =
                    (Some(workload.clone()), Vec::from_iter(disturbance.clone()));
            }
            let pod = SubjectEvaluation { name: "shop-0".into(), sample: Some(0.0), ..SubjectEvaluation::default() };
            observation.update(now, Ok(vec![pod]), true);
            observation.read_at = Some(now);
        }
    }

    fn inject(&self, world: &mut World) {
        for key in world.status().live_steps().into_iter().filter(|key| ["outage", "kill"].contains(&&*key.step)) {
            let start = world.step(&key.step).started_at.unwrap();
            if key.step == "kill" {
                world.report_fault(key, start..start + TimeDelta::seconds(3), json!({}));
            } else if self.can_inject {
                let dependencies = json!([{"name": "db:5432", "connections": 1, "isUsed": true}]).to_string();
                let is_canceled = world.status().termination.is_some();
                let end = if is_canceled { world.now } else { start + TimeDelta::seconds(32) };
                world.report_fault(key, start..end, json!({"peers": "db:5432", "dependencies": dependencies}));
            } else {
                world
                    .finish_step(key, StepResult::failed(soak_api::Reason::InjectionFailed, "0/1 nodes are available"));
            }
        }
    }

    /// Returns the last status, and the duration in seconds.
    fn run(&self) -> (RunState, i64) {
        let (mut world, mut readings) = (self.world(), Readings::default());
        let start = world.now;
        for second in 0..600 {
            self.observe(&mut world, &mut readings, start);
            self.inject(&mut world);
            while world.reconcile() {
                self.inject(&mut world);
            }
            world.now += TimeDelta::seconds(1);
            if world.status().phase.is_final() {
                return (world.status(), second);
            }
        }
        panic!("the test has not finished: {}", world.status().message);
    }

    /// Returns the IDs of the findings and of the gaps that prevent a success. The simulated pod has no samples for leaks.
    fn judge(&self) -> String {
        let findings = self.run().0.findings.into_iter().filter(|it| !it.kind.is_gap() || it.kind.prevents_success());
        findings.map(|it| it.id).filter(|id| !id.contains("/pods")).collect::<Vec<_>>().join(" ")
    }

    /// Checks that the test ends as inconclusive within some seconds, and returns the reason and the message.
    fn ends_within(&self, limit: i64) -> (Ending, String) {
        let (status, seconds) = self.run();
        assert!(status.phase == RunPhase::Inconclusive && seconds <= limit, "{seconds}: {}", status.message);
        assert!(status.findings.iter().all(|it| it.kind.is_gap()), "{:?}", status.findings);
        (status.incidents.unwrap().ending.unwrap(), status.message)
    }
}

fn during(time: Range<i64>, second: i64, response: Response) -> Response {
    if time.contains(&second) { response } else { Response::Ok }
}

#[test]
fn operation_that_gets_only_401_during_outage_fails() {
    let (status, _) = test(|second, _| during(OUTAGE, second, Response::Tolerated(401))).run();
    let outage = status.incidents.unwrap().faults.remove(0).outage.unwrap();
    assert!(
        matches!(outage.requests, RequestEffect::Fail { .. }) && outage.error.as_deref() == Some("HTTP401"),
        "{outage:?}"
    );
    assert_eq!(
        test(|second, _| during(OUTAGE.start..999, second, Response::Tolerated(404))).judge(),
        "no-recovery/outage/db:5432"
    );
}

#[test]
fn api_with_many_legitimate_404s_is_healthy() {
    let service: Service =
        |second, index| if index == 0 && second % 2 == 0 { Response::Ok } else { Response::Tolerated(404) };
    let (status, _) = test(service).run();
    assert_eq!((status.loads[0].totals.total().failures, &*test(service).judge()), (0, ""));
}

#[test]
fn start_without_successful_response_ends_test() {
    let (ending, message) = test(|_, _| Response::Tolerated(302)).ends_within(30);
    assert!(ending == Ending::NoSuccess(Some(302)) && message.contains("302 to /login"), "{message}");
    assert_eq!(test(|_, _| Response::Tolerated(404)).ends_within(75).0, Ending::NoSuccess(Some(404)));
    assert_eq!(test(|_, _| Response::Tolerated(401)).ends_within(30).0, Ending::Denied);
    let (ending, message) = test(|_, _| Response::None).ends_within(75);
    assert!(ending == Ending::NoRequests && message.contains("specify the base host"), "{message}");
}

#[test]
fn credentials_that_expire_are_no_fault_of_service() {
    assert_eq!(test(|second, _| during(70..999, second, Response::Tolerated(401))).ends_within(95).0, Ending::Expired);
    assert_eq!(
        test(|second, _| during(70..999, second, Response::Failed("HTTP401"))).ends_within(95).0,
        Ending::Expired
    );
}

#[test]
fn node_that_is_overloaded_from_start_ends_test() {
    let service: Service = |_, index| if index == 0 { Response::Ok } else { Response::Failed(cause::TIMEOUT) };
    assert_eq!(Test { starved: 0..999, ..test(service) }.ends_within(120).0, Ending::BusyNode);
    assert_eq!(test(service).judge(), "lost-requests/errors incomplete/not-normal");
    assert_eq!(Test { starved: 0..999, ..test(HEALTHY) }.judge(), "");
}

#[test]
fn requests_that_starved_pod_loses_prove_nothing() {
    let service: Service = |second, _| during(60..63, second, Response::Failed(cause::CONNECTION_REFUSED));
    assert_eq!(Test { starved: 40..70, ..test(service) }.judge(), "busy-node/cpu");
    assert_eq!(Test { starved: 10..30, ..test(service) }.judge(), "lost-requests/errors");
}

#[test]
fn starved_part_doesnt_excuse_another_one() {
    let service: Service = |second, _| {
        if (60..66).contains(&second) || second == 152 {
            Response::Failed(cause::CONNECTION_REFUSED)
        } else {
            Response::Ok
        }
    };
    let (status, _) = Test { starved: 40..70, ..test(service) }.run();
    let evidence = &status.check_results()[0].evidence;
    assert_eq!((status.phase, &evidence.excused_phases), (RunPhase::Failed, &vec!["serve".to_owned()]));
    assert_eq!(Vec::from_iter(evidence.failed_requests.by_phase.keys()), ["kill"]);
}

#[test]
fn missing_recovery_fails_only_if_it_outlasts_starvation() {
    let until_250: Service = |second, _| during(115..250, second, Response::Failed(cause::TIMEOUT));
    assert_eq!(Test { starved: 190..250, ..test(until_250) }.judge(), "incomplete/disturbed");
    let for_good: Service = |second, _| during(115..999, second, Response::Failed(cause::TIMEOUT));
    assert_eq!(Test { starved: 100..235, ..test(for_good) }.judge(), "no-recovery/outage/db:5432");
    assert_eq!(Test { starved: 190..999, ..test(for_good) }.judge(), "busy-node/cpu");
}

#[test]
fn fault_that_cant_start_is_unclear_and_test_continues() {
    let (status, _) = Test { can_inject: false, ..test(HEALTHY) }.run();
    let faults = status.incidents.unwrap().faults;
    assert_eq!(faults[0].uncertainty, Some(Uncertainty::NotStarted("0/1 nodes are available".into())));
    assert_eq!((status.phase, &*faults[1].fault.step, faults[1].times), (RunPhase::Inconclusive, "kill", 1));
}

#[test]
fn service_must_be_normal_after_last_part_even_if_few_requests_may_fail() {
    let fields = json!({"criteria": {"checks": [{"name": "errors", "metric": "loads.users", "statistic": "FailureRate", "max": "90%"}]}});
    let judge = |service| Test { fields: fields.clone(), ..test(service) }.judge();
    assert_eq!(judge(|second, _| during(152..999, second, Response::Failed("HTTP500"))), "no-recovery/settle");
    assert_eq!(judge(|second, _| during(152..180, second, Response::Failed("HTTP500"))), "");
}

#[test]
fn changed_workload_ends_test_at_once() {
    let changes: [(Change, &str); 4] = [
        (|it| *it = WorkloadState::default(), "deleted Deployment shop"),
        (|it| it.has_replicas = false, "scaled to zero"),
        (|it| it.images = [("app".into(), "shop:2".into())].into(), "deployed the image shop:2"),
        (|it| it.template = [("the volumes".into(), "1".into())].into(), "changed the volumes"),
    ];
    for (change, words) in changes {
        let service: Service = |second, _| during(40..999, second, Response::Failed(cause::CONNECTION_REFUSED));
        let (ending, message) = Test { change, ..test(service) }.ends_within(50);
        assert!(ending == Ending::WorkloadChanged && message.contains(words), "{message}");
    }
}

#[test]
fn requests_dont_count_while_others_disturb_dependency_or_only_pod() {
    let judge = |disturbance| {
        Test { disturbance, ..test(|second, _| during(50..65, second, Response::Failed("HTTP502"))) }.judge()
    };
    assert_eq!(judge(Some((50..65, dependency(true)))), "incomplete/disturbed");
    assert_eq!(judge(Some((50..65, Place::OnlyPod))), "incomplete/disturbed");
    assert_eq!(judge(Some((50..65, dependency(false)))), "lost-requests/errors");
    assert_eq!(judge(Some((10..20, dependency(true)))), "lost-requests/errors");
    assert_eq!(Test { disturbance: Some((50..65, dependency(true))), ..test(HEALTHY) }.judge(), "");
}

#[test]
fn own_kill_of_only_pod_is_no_disturbance() {
    let service: Service = |second, _| during(155..158, second, Response::Failed(cause::CONNECTION_REFUSED));
    assert_eq!(Test { disturbance: Some((155..158, Place::OnlyPod)), ..test(service) }.judge(), "lost-requests/errors");
}

#[test]
fn fail_fast_ends_test_at_first_lost_request() {
    let fields = json!({"failurePolicy": {"stopOnFinding": true}});
    let (status, seconds) =
        Test { fields, ..test(|second, _| during(20..21, second, Response::Failed("HTTP500"))) }.run();
    assert!(status.phase == RunPhase::Failed && seconds < 65, "{seconds}: {}", status.message);
}

#[test]
fn fault_that_fail_fast_cuts_short_adds_no_finding() {
    let fields = json!({"failurePolicy": {"stopOnFinding": true}});
    let service: Service = |second, _| match second {
        80 => Response::Failed("HTTP500"),
        _ => during(OUTAGE, second, Response::Failed("HTTP503")),
    };
    let (status, _) = Test { fields, ..test(service) }.run();
    assert_eq!(Vec::from_iter(status.check_results()[0].evidence.failed_requests.by_cause.keys()), ["HTTP500"]);
    let ids: Vec<&str> = status.findings.iter().map(|it| &*it.id).collect();
    assert_eq!(ids, ["lost-requests/errors", "not-tested/remaining-parts"]);
}
