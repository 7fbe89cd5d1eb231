//! Each rule about the start, the stop and the idle time, with its mistake and with the well-run services that it must leave alone.

use serde_json::{Value, json};

use crate::{
    find, find_warnings,
    tests::{at, cycle, summary},
};
use soak_api::{checkpoint::RunPhase, findings::Finding, records::LoadRecord};

/// Returns the errors, the gaps and the warnings of a run with some measurements.
fn judge(lifecycle: Value, restarts: &[(i64, &str)]) -> Vec<Finding> {
    let mut summary = summary(RunPhase::Succeeded, &cycle(&[], restarts), json!([]));
    summary.loads.push(LoadRecord::default());
    summary.incidents.as_mut().unwrap().lifecycle = Some(serde_json::from_value(lifecycle).unwrap());
    [find(&summary, &[]), find_warnings(&summary, &[])].concat()
}

fn only(lifecycle: Value, restarts: &[(i64, &str)]) -> Finding {
    let [finding] = <[Finding; 1]>::try_from(judge(lifecycle, restarts)).unwrap();
    finding
}

#[test]
fn start_is_slow_from_quarter_of_its_limit() {
    let start = |failed: f64, allowed: f64| json!({"start": {"failedSeconds": failed, "allowedSeconds": allowed}});
    assert_eq!(only(start(10.0, 30.0), &[]).id, "slow-start/liveness");
    for (failed, allowed) in [(7.5, 30.0), (4.9, 10.0), (25.0, 110.0)] {
        assert_eq!(judge(start(failed, allowed), &[]), []);
    }
    let killed = only(start(29.6, 30.0), &[(100, "LivenessProbe")]);
    assert!(killed.id == "killed-by-probe/liveness" && killed.fix.contains("startupProbe"), "{killed:?}");
    assert!(only(start(2.0, 30.0), &[(100, "LivenessProbe")]).fix.contains("tcpSocket"));
}

#[test]
fn fix_for_kill_after_grace_period_depends_on_first_process() {
    let stop = |end: &str, name: &str, is_wrapper: bool, handles: bool| {
        json!({
            "stop": {"since": at(0), "graceSeconds": 30, "end": end},
            "firstProcess": {"name": name, "isWrapper": is_wrapper, "handlesSigterm": handles},
        })
    };
    for (name, is_wrapper, handles, fix) in [
        ("sh", true, false, "with exec"),
        ("entrypoint.sh", true, false, "with exec"),
        ("npm", true, true, "pass SIGTERM on"),
        ("python", false, false, "ignores by default"),
        ("java", false, true, "terminationGracePeriodSeconds"),
    ] {
        let warning = only(stop("Killed", name, is_wrapper, handles), &[]);
        assert!(warning.message.contains(&format!("{name} as PID 1")) && warning.fix.contains(fix), "{warning:?}");
    }
    assert_eq!(judge(stop("InTime", "sh", true, false), &[]), []);
    assert!(only(stop("Open", "sh", true, false), &[]).kind.is_gap());
}

#[test]
fn fix_for_short_keep_alive_names_setting_of_server() {
    let idle = |seconds: Option<f64>, server: &str| json!({"runtime": "Node", "keepAlive": {"closedAfterSeconds": seconds, "server": server, "loadBalancer": "Ingress shop"}});
    for (server, setting) in
        [("node", "keepAliveTimeout = 620_000;"), ("nginx/1.27", "keepalive_timeout 620s;"), ("", "for 620 s;")]
    {
        let fix = only(idle(Some(5.0), server), &[]).fix;
        assert!(fix.contains(setting), "{fix}");
    }
    assert_eq!(judge(idle(None, "node"), &[]), []);
}

#[test]
fn oversized_heap_is_warning_until_it_causes_kill() {
    let heap = json!({"runtime": "Node", "oversizedHeap": {"heapLimit": 2_048_u32 << 20, "memoryLimit": 512 << 20}});
    assert_eq!(only(heap.clone(), &[]).id, "oversized-heap/node");
    let killed = only(heap, &[(100, "MemoryLimit")]);
    assert!(killed.fix.contains("--max-old-space-size=384") && killed.details[0].contains("2 GiB"), "{killed:?}");
    assert!(only(json!({"runtime": "Node"}), &[(100, "MemoryLimit")]).fix.contains("queues and caches"));
}

#[test]
fn files_pile_up_only_if_requests_keep_adding_them() {
    let files = |count: fn(u32) -> u32, quiet_change: i32| {
        let counts: Vec<u32> = (0..20).map(|part| count(30 * part)).collect();
        json!({"files": {
            "directory": "/tmp", "seconds": 600, "lowestCounts": counts, "count": count(600), "bytesPerFile": 4_096, "limit": 1 << 30,
            "quietSeconds": 16, "quietChange": quiet_change,
        }})
    };
    let warning = only(files(|second| 50 * second, 0), &[]);
    assert_eq!(warning.id, "growing-files/tmp");
    assert!(
        warning.message.contains("files per minute in /tmp") && warning.message.contains("limit of 1 GiB in"),
        "{warning:?}"
    );
    for (name, lifecycle) in [
        ("timer", files(|second| 50 * second, 800)),
        ("cleanup after nine minutes", files(|second| 50 * second.min(540), -800)),
        ("cache that is full", files(|second| 50 * second.min(300), 0)),
        ("cleanup each four minutes", files(|second| 50 * (second % 240), 0)),
        ("one import", files(|second| if second > 250 { 9_000 } else { 0 }, 0)),
        ("rotated logs", files(|second| second / 10, 0)),
        ("one log", files(|_| 1, 0)),
    ] {
        assert_eq!(judge(lifecycle, &[]), [], "{name}");
    }
    assert!(only(json!({"crowdedDirectory": "/tmp"}), &[]).kind.is_gap());
}
