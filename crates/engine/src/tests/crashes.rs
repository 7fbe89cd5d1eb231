//! A crash during an outage. Its restarts and the kubelet's back-off are no finding, but all that follows them is.

use super::{
    calls::{Pod, START, ids, results, service},
    *,
};
use soak_api::{RunState, checkpoint::CallCounts, findings::Restart};

/// Second at which the outage ends.
const END: i64 = START + 30;

/// Runs a crash in an outage. `ends` has the seconds and the exit codes with which the container ends, each with its next start.
fn run(requests: fn(i64) -> Option<&'static str>, ends: &[(i64, i32, i64)]) -> RunState {
    let pod = Pod { requests: Some(requests), ..service(|_| CallCounts::default()) };
    let cut =
        json!({"target": {"selector": {}}, "network": {"outgoing": true, "connections": "Reset"}, "duration": "30s"});
    let crash = json!({"target": {"selector": {}}, "process": {"signal": "SIGKILL"}, "recovery": {"load": "users"}});
    let world = pod.world(vec![
        json!({"name": "cut", "background": true, "inject": {"template": cut}}),
        json!({"name": "crash", "inject": {"template": crash}}),
    ]);
    pod.simulate(world, |world, origin| {
        let (at, now) = (|second| origin + TimeDelta::seconds(second), world.now);
        let past = || ends.iter().filter(|(end, ..)| at(*end) <= now);
        let restart = |&(end, exit_code, _): &(i64, i32, i64)| Restart {
            pod: "shop-0".into(),
            at: at(end),
            seen_at: at(end),
            exit_code,
            ..Restart::default()
        };
        world.monitors.get_mut("health").unwrap().restarts = past().map(restart).collect();
        let started_at = at(past().next_back().map_or(0, |(.., start)| *start));
        for key in world.status().live_steps() {
            match &*key.step {
                "cut" => {
                    world.report_fault(key, at(START)..at(END), json!({"peers": "db:5432", "revertedAt": at(END)}));
                }
                "crash" if started_at <= now => {
                    world.report_fault(key, at(START + 1)..at(START + 2), json!({"containerStartedAt": started_at}));
                }
                "crash" => world.report_fault(key, at(START + 1)..at(START + 2), json!({"unreadyTargets": 1})),
                _ => {}
            }
        }
    })
}

#[test]
fn exits_until_end_of_outage_and_back_off_are_no_finding() {
    let ends = [(START + 2, 137, START + 3), (START + 5, 1, START + 15), (END + 5, 1, END + 160)];
    let status = run(|second| (START..END + 162).contains(&second).then_some("HTTP503"), &ends);
    let faults = &status.incidents.as_ref().unwrap().faults;
    let seconds = faults.iter().find_map(|fault| fault.slowest_recovery_seconds).unwrap();
    assert!(seconds < 5.0, "{seconds}");
    assert_eq!(ids(&results(status)), "");
}

#[test]
fn pod_that_has_started_during_outage_must_serve_after_it() {
    let found = results(run(|second| (second > START).then_some("HTTP503"), &[(START + 2, 137, START + 3)]));
    assert_eq!(ids(&found), "no-recovery/crash");
    assert!(
        found[0].message.contains("a start during an outage of db:5432") && found[0].fix.contains("failed start"),
        "{found:?}"
    );
}

#[test]
fn later_exit_of_same_pod_is_finding() {
    let found = results(run(|_| None, &[(START + 2, 137, START + 3), (END + 20, 1, END + 30)]));
    assert_eq!(ids(&found), "crash/unknown");
}
