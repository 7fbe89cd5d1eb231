//! Rules about the connections of pods, each with the mistake that it must find and the well-run service that it must leave alone.

use std::{cell::Cell, sync::Arc};

use chrono::{DateTime, Utc};

use super::{world::RATE, *};
use soak_analysis::{
    load::{Tally, Tick, cause},
    writes::WriteTick,
};
use soak_api::{
    RunState,
    checkpoint::{CallCounts, CallSample, Inspection, Reading, Resource, ServerCalls},
    findings::Finding,
};
use soak_plan::monitor::{ContainerReadings, MonitorObservation, Readings, SubjectEvaluation};

/// Connections of a pod at each second.
type Connections = fn(i64) -> CallCounts;

/// Second at which the fault starts, and that at which it ends.
pub(super) const START: i64 = 100;
const END: i64 = 115;
const MEBIBYTE: f64 = 1_048_576.0;

/// Returns the cause for which the requests of a second fail.
type Requests = fn(i64) -> Option<&'static str>;

/// Requests of a test, with the second of the newest job that has finished in each second.
#[derive(Clone, Copy)]
struct Load {
    requests: Requests,
    jobs: Option<fn(i64) -> Option<i64>>,
    /// Start of the test in milliseconds.
    origin: i64,
}

thread_local! {
    /// The world takes only a function for its ticks.
    static LOAD: Cell<Option<Load>> = const { Cell::new(None) };
}

fn edit_tick(tick: &mut Tick) {
    let (Load { requests, jobs, origin }, mut tally) = (LOAD.get().unwrap(), Tally::default());
    let second = (tick.from - origin) / 1_000;
    (0..RATE).for_each(|_| tally.record(std::time::Duration::from_millis(2), requests(second)));
    (tick.totals, tick.requests) = (soak_analysis::load::Totals::default(), [("home".to_owned(), tally)].into());
    if let Some(jobs) = jobs {
        let finished_job = jobs(second).map(|second| origin + 1_000 * second);
        tick.writes.insert("job".into(), WriteTick { acknowledged: 1, finished_job, ..WriteTick::default() });
    }
}

/// Pod with one dependency, which gets one fault.
pub(super) struct Pod {
    pub(super) template: Value,
    /// Returns the connections in the sample that ends in a second.
    pub(super) calls: fn(i64) -> CallCounts,
    /// Unset without a load.
    pub(super) requests: Option<Requests>,
    pub(super) jobs: Option<fn(i64) -> Option<i64>>,
    /// Returns the memory in MiB.
    pub(super) memory: fn(f64) -> f64,
    /// Seconds between two readings of the memory.
    pub(super) interval: i64,
}

const fn busy(connections: u32, packets: u32) -> CallCounts {
    CallCounts { open: connections, busy: connections, packets, waiting: 0, new: 0, connecting: 0 }
}

const fn silent(open: u32, waiting: u32) -> CallCounts {
    CallCounts { open, waiting, ..busy(0, 0) }
}

/// Returns two busy connections before the fault, and others after it.
const fn then(second: i64, after: CallCounts) -> CallCounts {
    if second <= START {
        busy(2, 100)
    } else if second <= END {
        silent(0, 0)
    } else {
        after
    }
}

fn network(connections: &str, recovery: &Value) -> Value {
    json!({"target": {"selector": {}}, "network": {"outgoing": true, "connections": connections}, "recovery": recovery})
}

fn worker(calls: fn(i64) -> CallCounts) -> Pod {
    Pod { template: network("Reset", &json!({"monitor": "pods"})), requests: None, ..service(calls) }
}

pub(super) fn service(calls: fn(i64) -> CallCounts) -> Pod {
    let template = network("Reset", &json!({"load": "users"}));
    Pod { template, calls, requests: Some(|_| None), jobs: None, memory: |_| 10.0, interval: 5 }
}

impl Pod {
    /// Returns a run with these steps between two calm times.
    pub(super) fn world(&self, steps: Vec<Value>) -> World {
        self.world_of(self.spec(steps))
    }

    fn spec(&self, steps: Vec<Value>) -> Value {
        let sleep = |name: &str| vec![json!({"name": name, "sleep": {"duration": "100s"}})];
        let restarts = json!([{"name": "Restarted", "when": "pod.restarted", "policy": "FailCycle"}]);
        let mut spec = json!({
            "cycles": 1,
            "phases": [{"name": "faults", "steps": ([sleep("before"), steps, sleep("after")].concat())}],
            "monitors": [{"name": "pods", "podLeaks": {}}, {"name": "health", "podHealth": {"policy": "Record"}, "alerts": restarts}],
        });
        if self.requests.is_some() {
            let mut http = json!({"requests": [{"name": "home", "url": "http://shop/"}]});
            if self.jobs.is_some() {
                let job = json!({"name": "job", "url": "http://shop/jobs", "body": "{}", "readPath": "/jobs/{id}", "until": "done"});
                http["writes"] = json!({"requests": [job]});
            }
            spec["loads"] = json!([{"name": "users", "rate": RATE, "http": http}]);
            spec["criteria"] = json!({"checks": [{"name": "errors", "metric": "loads.users", "statistic": "FailureRate", "max": "99%"}]});
        }
        spec
    }

    fn world_of(&self, spec: Value) -> World {
        let mut world = World::new(spec);
        LOAD.set(self.requests.map(|requests| Load {
            requests,
            jobs: self.jobs,
            origin: world.now.timestamp_millis(),
        }));
        world.edit_tick = edit_tick;
        world
    }

    /// Runs to the end. `act` reports the faults and changes the monitors in each second.
    pub(super) fn simulate(&self, mut world: World, mut act: impl FnMut(&mut World, DateTime<Utc>)) -> RunState {
        let (origin, mut readings) = (world.now, Readings::default());
        for second in 0..900 {
            let (now, until) = (world.now, world.now.timestamp_millis());
            if second % 5 == 0 {
                let server = ServerCalls {
                    address: ([10, 0, 0, 3], 5432).into(),
                    service: Some("db".into()),
                    counts: (self.calls)(second),
                };
                readings.add_calls(CallSample { from: until - 5_000, until, servers: vec![server] });
            }
            if second % self.interval == 0 {
                let total = MEBIBYTE * (self.memory)((now - origin).as_seconds_f64());
                readings.add(Reading { resource: Resource::Memory, at: until, total, changes: Vec::new() });
            }
            for monitor in world.plan().monitors.clone() {
                let observation = world
                    .monitors
                    .entry(monitor.name.clone())
                    .or_insert_with(|| MonitorObservation::new(&monitor, now));
                if monitor.finds_leaks() {
                    let inspection = Inspection { pod: "shop-0".into(), ..Inspection::default() }.into();
                    observation.inspections.readings =
                        vec![ContainerReadings { inspection, readings: Arc::new(readings.clone()), have_ended: false }];
                    observation.inspections.serving_pods = 1;
                }
                let has_restarted = observation.restarts.iter().any(|restart| now - restart.at < TimeDelta::minutes(1));
                let rule = monitor.rules.iter().position(|rule| has_restarted && rule.name == "Restarted");
                let matched_rules = rule.map(|index| (index, String::new())).into_iter().collect();
                let pod = SubjectEvaluation {
                    name: "shop-0".into(),
                    sample: Some(0.0),
                    matched_rules,
                    ..SubjectEvaluation::default()
                };
                observation.update(now, Ok(vec![pod]), true);
                observation.read_at = Some(now);
            }
            act(&mut world, origin);
            while world.reconcile() {
                act(&mut world, origin);
            }
            world.now += TimeDelta::seconds(1);
            if world.status().phase.is_final() {
                return world.status();
            }
        }
        panic!("the run has not finished: {}", world.status().message);
    }

    /// Runs with a fault that lasts for some seconds, unless its step ends it.
    fn run_for(&self, seconds: i64) -> RunState {
        let world = self.world(vec![json!({"name": "fault", "inject": {"template": self.template}})]);
        self.simulate(world, |world, _| {
            for key in world.status().live_steps().into_iter().filter(|key| key.step == "fault") {
                let (step, dependencies) =
                    (world.step("fault"), json!([{"name": "db:5432", "isUsed": true}]).to_string());
                let start = step.started_at.unwrap();
                let end = step.stop_requested_at.unwrap_or(start + TimeDelta::seconds(seconds));
                world.report_fault(
                    key,
                    start..end,
                    json!({"peers": "db:5432", "dependencies": dependencies, "targetPods": "shop-0"}),
                );
            }
        })
    }

    /// Returns the time after which the step ends its fault.
    fn fault_seconds(&self) -> i64 {
        let (world, mut seconds) =
            (self.world(vec![json!({"name": "fault", "inject": {"template": self.template}})]), 0);
        self.simulate(world, |world, _| {
            for key in world.status().live_steps().into_iter().filter(|key| key.step == "fault") {
                let step = world.step("fault");
                let (start, end) = (step.started_at.unwrap(), step.stop_requested_at.unwrap_or(world.now + HOUR));
                seconds = (end - start).num_seconds();
                world.report_fault(key, start..end, json!({"peers": "db:5432"}));
            }
        });
        seconds
    }

    fn judge_after(&self, seconds: i64) -> Vec<Finding> {
        results(self.run_for(seconds))
    }

    fn judge(&self) -> Vec<Finding> {
        results(self.run_for(END - START))
    }
}

/// Returns the errors and warnings, and the gaps about faults. The simulated pod has no samples for leaks.
pub(super) fn results(status: RunState) -> Vec<Finding> {
    let findings = status.findings.into_iter().filter(|it| !it.kind.is_gap() || it.id.starts_with("not-tested/fault/"));
    findings.chain(status.warnings).collect()
}

pub(super) fn ids(findings: &[Finding]) -> String {
    findings.iter().map(|finding| finding.id.as_str()).collect::<Vec<_>>().join(" ")
}

#[test]
fn queue_worker_must_get_its_connections_or_their_traffic_back() {
    let cases: [(Connections, &str); 7] = [
        (|second| then(second, busy(2, 10)), ""),
        (|second| then(second, busy(1, 100)), ""),
        (|second| then(second, busy(1, 50)), "no-recovery/fault"),
        (|second| then(second, silent(0, 0)), "no-recovery/fault"),
        // A heartbeat shows a recovery, and a connection without traffic can't.
        (|second| if second % 30 == 0 { busy(1, 2) } else { silent(1, 0) }, ""),
        (|second| if second % 30 == 0 && second < START { busy(1, 2) } else { silent(0, 0) }, "no-recovery/fault"),
        (|second| silent((second < START).into(), 0), "not-tested/fault/fault"),
    ];
    for (index, (calls, expected)) in cases.into_iter().enumerate() {
        assert_eq!(ids(&worker(calls).judge()), expected, "case {index}");
    }
    let fix = |calls| worker(calls).judge().remove(0).fix;
    assert!(fix(|second| then(second, busy(1, 50))).contains("subscribe again"));
    assert!(fix(|second| then(second, silent(2, 1))).contains("timeout"));
}

#[test]
fn queue_worker_with_jobs_must_finish_new_one() {
    let judge = |jobs| ids(&Pod { jobs: Some(jobs), ..service(|_| busy(2, 100)) }.judge());
    assert_eq!(judge(|second| (!(START..END + 40).contains(&second)).then_some(second - 1)), "");
    assert_eq!(judge(|second| Some((second - 1).min(START))), "no-recovery/fault");
}

#[test]
fn wait_for_suspects_lasts_until_stopped_consumer_is_proven() {
    let pod = service(|second| then(second, busy(1, 45)));
    let mut spec = pod.spec(vec![json!({"name": "fault", "inject": {"template": pod.template}})]);
    spec["phases"][0]["steps"][2]["sleep"]["until"] = "monitors.pods.suspects == 0".into();
    let status = pod.simulate(pod.world_of(spec), |world, origin| {
        for key in world.status().live_steps().into_iter().filter(|key| key.step == "fault") {
            let [start, end] = [START, END].map(|second| origin + TimeDelta::seconds(second));
            world.report_fault(key, start..end, json!({"peers": "db:5432", "targetPods": "shop-0"}));
        }
    });
    assert_eq!(status.incidents.unwrap().lost_connections.len(), 1);
}

#[test]
fn only_connection_whose_traffic_stays_away_is_stopped_consumer() {
    let cases: [(Connections, &str); 5] = [
        (|second| then(second, busy(1, 45)), "stopped-consumer/db:5432"),
        (|second| then(second, CallCounts { open: 20, ..busy(1, 45) }), ""),
        (|second| then(second, busy(1, 95)), ""),
        (|second| then(second, busy(2, 45)), ""),
        (|second| then(second, if second < END + 85 { busy(1, 45) } else { busy(2, 100) }), ""),
    ];
    for (index, (calls, expected)) in cases.into_iter().enumerate() {
        assert_eq!(ids(&service(calls).judge()), expected, "case {index}");
    }
}

#[test]
fn connections_stay_dead_only_while_pod_waits_on_one() {
    let cases: [(Connections, _); 2] = [
        (|second| if second <= START { busy(2, 100) } else { silent(2, 1) }, 75..82),
        (|second| if (START + 1..START + 30).contains(&second) { silent(2, 1) } else { busy(2, 100) }, 28..38),
    ];
    for (calls, expected) in cases {
        let template = network("Dead", &json!({"load": "users", "examine": true}));
        let pod = Pod { template, requests: Some(|it| (it == START + 10).then_some(cause::TIMEOUT)), ..service(calls) };
        let seconds = pod.fault_seconds();
        assert!(expected.contains(&seconds), "{seconds}");
    }
}

/// Returns a pod whose requests pause for 5 minutes with the start of its fault.
fn idle(requests: Requests) -> Pod {
    let mut template = network("Dead", &json!({"load": "users", "examine": true, "pause": "5m"}));
    template["network"]["idleFor"] = "4m".into();
    Pod { template, requests: Some(requests), ..service(|_| busy(2, 100)) }
}

#[test]
fn only_requests_that_fail_after_idle_time_show_stale_connections() {
    const RESUMED: i64 = START + 300;
    let cases: [(Requests, &str); 4] = [
        (|_| None, ""),
        // The load sends nothing in that time.
        (|second| (START + 10..RESUMED).contains(&second).then_some("HTTP503"), ""),
        (|second| (second == RESUMED + 3).then_some("HTTP503"), "stale-connections/db:5432"),
        (|second| (second == RESUMED + 11).then_some(cause::TIMEOUT), "stale-connections/db:5432"),
    ];
    for (index, (requests, expected)) in cases.into_iter().enumerate() {
        assert_eq!(ids(&idle(requests).judge_after(600)), expected, "case {index}");
    }
    let hanging = idle(|second| (RESUMED..RESUMED + 150).contains(&second).then_some(cause::TIMEOUT)).judge_after(600);
    assert!(ids(&hanging) == "no-recovery/fault" && hanging[0].fix.contains("keep-alives"), "{hanging:?}");
}

#[test]
fn idle_time_without_figures_of_helper_proves_nothing() {
    for (outputs, is_tested) in [(json!({"hadEffect": true, "shortfall": "no connection"}), true), (json!({}), false)] {
        let pod = idle(|_| None);
        let world = pod.world(vec![json!({"name": "fault", "inject": {"template": pod.template}})]);
        let mut has_shortfall = None;
        pod.simulate(world, |world, _| {
            let status = world.status();
            for key in status.live_steps().into_iter().filter(|key| key.step == "fault") {
                let step = world.step("fault");
                let start = step.started_at.unwrap();
                world.report_fault(
                    key,
                    start..step.stop_requested_at.unwrap_or(start + TimeDelta::hours(1)),
                    outputs.clone(),
                );
            }
            if status.live_steps().iter().any(|key| key.step == "after") {
                has_shortfall = Some(world.step("fault").experiment().effect.shortfall.is_some());
            }
        });
        assert_eq!(has_shortfall, Some(!is_tested), "{outputs}");
    }
}

#[test]
fn faults_occur_again_only_for_dependency_that_no_affected_pod_calls() {
    // The test world has the pod shop-0, so each case adds the one that gets the fault.
    for (called_by_other, expected) in [("db", "first"), ("cache", "second")] {
        let pod = service(|_| busy(2, 100));
        let fault = json!({"name": "fault", "inject": {"template": pod.template}});
        let mut first = fault.clone();
        first["inject"]["template"]["target"] = json!({"selector": {}, "order": "Oldest", "skip": 1});
        let mut spec = pod.spec(vec![first]);
        let is_latest = format!("steps.fault.outputs.round == '{expected}'");
        spec["phases"].as_array_mut().unwrap().extend([
            json!({"name": "leader", "when": "monitors.pods.sparedDependencies > 0", "steps": [fault]}),
            json!({"name": "end", "steps": [{"name": "end", "assert": {"conditions": [{"expression": is_latest}]}}]}),
        ]);
        let status = pod.simulate(pod.world_of(spec), |world, origin| {
            let (address, service) = (([10, 0, 0, 4], 5432).into(), Some(called_by_other.into()));
            let (mut readings, until) = (Readings::default(), origin.timestamp_millis());
            let servers = vec![ServerCalls { address, service, counts: busy(2, 100) }];
            readings.add_calls(CallSample { from: until - 5_000, until, servers });
            let inspection = Inspection { pod: "shop-1".into(), ..Inspection::default() }.into();
            let all = &mut world.monitors.get_mut("pods").unwrap().inspections.readings;
            all.truncate(1);
            all.push(ContainerReadings { inspection, readings: readings.into(), have_ended: true });
            for key in world.status().live_steps().into_iter().filter(|key| key.step == "fault") {
                let (round, second) = if key.phase == "leader" { ("second", END + 100) } else { ("first", START) };
                let start = origin + TimeDelta::seconds(second);
                let outputs = json!({"peers": "db:5432", "targetPods": "shop-1", "round": round});
                world.report_fault(key, start..start + TimeDelta::seconds(END - START), outputs);
            }
        });
        let has_gap = status.findings.iter().any(|gap| gap.id == "not-tested/faults");
        assert!(status.cycles.succeeded == 1 && !has_gap, "{called_by_other}: {}", status.message);
    }
}

#[test]
fn recovery_of_minutes_after_long_outage_is_warning() {
    let recovery = json!({"load": "users", "examine": true, "timeout": "6m"});
    let cases: [(Requests, &str); 2] = [
        (|second| (START..START + 300 + 60).contains(&second).then_some("HTTP503"), ""),
        (|second| (START..START + 300 + 200).contains(&second).then_some("HTTP503"), "slow-recovery/db:5432"),
    ];
    for (requests, expected) in cases {
        let pod = Pod { template: network("Reset", &recovery), requests: Some(requests), ..service(|_| busy(2, 100)) };
        assert_eq!(ids(&pod.judge_after(300)), expected);
    }
}

#[test]
fn fix_for_missing_recovery_follows_from_state_of_pods() {
    let fix = |template: Value, requests: Requests, calls| {
        Pod { template, requests: Some(requests), ..service(calls) }.judge().remove(0).fix
    };
    let stall = || network("Stall", &json!({"load": "users"}));
    let burst = json!({"target": {"selector": {}}, "clients": {"behavior": "Burst", "port": 80}, "recovery": {"load": "users"}});
    let replace = || json!({"target": {"selector": {}}, "podKill": {}, "recovery": {"load": "users", "examine": true}});
    let (hanging, failing): (Requests, Requests) =
        (|second| (second >= START).then_some(cause::TIMEOUT), |second| (second >= START).then_some("HTTP503"));
    for (fix, expected) in [
        (fix(stall(), hanging, |second| then(second, silent(2, 2))), "as with tcp_user_timeout of libpq"),
        (fix(stall(), failing, |second| then(second, silent(10, 0))), "to its pool, on errors too"),
        (fix(stall(), failing, |second| then(second, busy(2, 100))), "a deadline"),
        (fix(burst, hanging, |second| then(second, silent(20, 0))), "a second connection to db:5432"),
        (
            fix(replace(), failing, |second| then(second, CallCounts { new: 9, connecting: 9, ..silent(0, 0) })),
            "resolve the name again",
        ),
        (fix(replace(), failing, |second| then(second, busy(8, 50))), "an empty cache from overloading db:5432"),
    ] {
        assert!(fix.contains(expected) && !fix.contains("JDBC"), "{fix}");
    }
}

#[test]
fn optional_dependency_blocks_only_if_requests_time_out() {
    let hang = |requests: Requests| {
        let template = network("Stall", &json!({"load": "users", "examine": true}));
        let status = Pod { template, requests: Some(requests), ..service(|_| busy(2, 100)) }.run_for(20);
        format!("{:?}", status.incidents.unwrap().faults[0].hang.unwrap())
    };
    assert_eq!(
        [hang(|_| None), hang(|second| (START + 10..START + 20).contains(&second).then_some(cause::TIMEOUT))],
        ["Succeed", "Hang"]
    );
}

#[test]
fn outage_waits_for_enough_readings_of_slow_inspector_only_if_memory_rises() {
    let outage = |memory| {
        let template = network("Reset", &json!({"load": "users", "examine": true, "minDuration": "30s"}));
        let status = Pod { template, memory, interval: 15, ..service(|_| busy(2, 100)) }.run_for(100);
        let outage = status.incidents.unwrap().faults.remove(0).outage.unwrap();
        (outage.seconds > 30.0, outage.growth.is_some())
    };
    assert_eq!(outage(|_| 10.0), (false, false));
    assert_eq!(outage(|second| (3.0 * (second - 100.0)).clamp(0.0, 300.0)), (true, true));
    assert_eq!(outage(|second| (second - 100.0).clamp(0.0, 12.0)), (true, false));
}

#[test]
fn outage_continues_until_memory_has_shown_whether_it_has_limit() {
    let outage = |memory| {
        let template = network("Reset", &json!({"load": "users", "examine": true, "minDuration": "30s"}));
        let status = Pod { template, memory, ..service(|_| busy(2, 100)) }.run_for(100);
        let outage = status.incidents.unwrap().faults.remove(0).outage.unwrap();
        (outage.seconds, outage.growth.is_some())
    };
    assert_eq!(outage(|_| 10.0), (30.0, false));
    // The queue is full after the usual end of the outage.
    let (seconds, grows) = outage(|second| (0.3 * (second - 100.0)).clamp(0.0, 12.0));
    assert!((45.0..=60.0).contains(&seconds) && !grows, "{seconds}");
    // Memory that an earlier fault has freed hides the first 20 s.
    let (seconds, grows) = outage(|second| (1.6 * (second - 120.0)).clamp(0.0, 100.0));
    assert!((55.0..=70.0).contains(&seconds) && grows, "{seconds}");
}
