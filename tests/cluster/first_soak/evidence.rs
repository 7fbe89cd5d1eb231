//! Records and reports lead from a failure to its cause.

use serde_json::json;

use super::{PASSWORD, allow_faults, create_secret, directory, events, soak, start_with_roles, verdict, workload};
use crate::support::{Namespace, Operator, browser, phase, script};
use soak_api::checkpoint::RunPhase;

#[tokio::test]
async fn evidence_has_pod_that_rollout_has_removed() {
    let namespace = Namespace::create("removed-pod").await;
    let _operator = Operator::start_in_namespace(&namespace, "soak-system", &[]);
    create_secret(&namespace).await;
    let shop = |program: &str| {
        let mut manifest = workload("Deployment", "shop", program);
        manifest["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = json!(10);
        json!({"manifest": manifest, "deleteAfter": "Run"})
    };
    let ready = json!({"objectRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"}, "successCondition": "ready(object)"});
    let steps = json!([
        {"name": "create", "apply": shop(r#"echo "lost the index of $PASSWORD"; trap 'echo stopping; exit' TERM; sleep 999 & wait"#)},
        {"name": "ready", "wait": ready},
        {"name": "replace", "apply": shop("echo healthy; trap exit TERM; sleep 999 & wait")},
        {"name": "replaced", "wait": ready},
        {"name": "settle", "sleep": {"duration": "5s"}},
        {"name": "fails", "assert": {"conditions": [{"expression": "false"}]}},
    ]);
    let evidence =
        json!({"pods": [{"selector": {"matchLabels": {"app": "shop"}}}], "redact": [{"secretName": "database"}]});
    start_with_roles(
        &namespace,
        "removed",
        json!({"cycles": 1, "phases": [{"name": "p", "steps": steps}], "evidence": evidence}),
    )
    .await;
    let run = namespace.wait_until_finished("removed").await;
    let pods = namespace.records(&run, "cycle").await[0]["evidence"]["pods"].to_string();
    for line in ["lost the index of [redacted]", "stopping", "healthy"] {
        assert!(pods.contains(line), "{line}: {pods}");
    }
    namespace.delete().await;
}

#[tokio::test]
async fn logs_are_withheld_if_secret_of_their_pod_is_unreadable() {
    let namespace = Namespace::create("withheld").await;
    let _operator = Operator::start_in_namespace(&namespace, "soak-system", &[]);
    create_secret(&namespace).await;
    namespace.apply(workload("Deployment", "shop", r#"while echo "panic: $PASSWORD"; do sleep 1; done"#)).await;
    let ready = json!({"objectRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"}, "successCondition": "ready(object)"});
    let steps = json!([{"name": "ready", "wait": ready}, {"name": "serve", "sleep": {"duration": "4s"}}]);
    let logs = json!({"selector": {"matchLabels": {"app": "shop"}}, "patterns": ["^panic"]});
    // The spec doesn't name the Secret, so its roles lack it.
    let spec = json!({"cycles": 1, "phases": [{"name": "p", "steps": steps}], "monitors": [{"name": "logs", "podLogs": logs}]});
    start_with_roles(&namespace, "withheld", spec).await;
    let run = namespace.wait_until_finished("withheld").await;
    assert_eq!(phase(&run), RunPhase::Failed);
    let cycle = namespace.records(&run, "cycle").await[0].to_string();
    assert!(cycle.contains("the service account may not get Secret database"), "{cycle}");
    let summary = namespace.records(&run, "summary").await[0].to_string();
    assert!([cycle, summary, json!(run).to_string()].iter().all(|text| !text.contains(PASSWORD)));
    namespace.delete().await;
}

#[tokio::test]
async fn log_monitor_follows_restarted_and_replaced_pods() {
    let namespace = Namespace::create("pod-logs").await;
    let _operator = Operator::start_in_namespace(&namespace, "soak-system", &[]);
    create_secret(&namespace).await;
    allow_faults(&namespace).await;
    // The first container of each pod crashes, and its successor writes to the log while it is deleted.
    let program = r#"echo "panic: recovered"
        if mkdir /dev/shm/started; then printf '\033[31mpanic\033[0m: login with %s\n' "$PASSWORD"; exit 2; fi
        trap 'echo "WARNING: DATA RACE"; sleep 10; exit' TERM; touch /tmp/ready; sleep 999 & wait"#;
    let mut shop = workload("Deployment", "shop", program);
    shop["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] =
        json!({"exec": {"command": ["cat", "/tmp/ready"]}, "periodSeconds": 1});
    // On a busy node, the program and the reader of its log both need seconds.
    shop["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = json!(30);
    let has_counted = |name: &str, lines: u8| {
        let sum = "double(monitors.logs.samples) * monitors.logs.mean";
        let expression = format!("has(monitors.logs.mean) && {sum} > {lines}.0 - 0.5");
        json!({"name": name, "assert": {"conditions": [{"expression": expression}]}, "retry": {"limit": 6}})
    };
    let selector = json!({"matchLabels": {"app": "shop"}});
    let ready = json!({"objectRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"}, "successCondition": "ready(object)"});
    let kill = json!({"template": {"target": {"selector": selector}, "podKill": {}, "recovery": ready}});
    let steps = json!([
        {"name": "create", "when": "cycle.number == 1", "apply": {"manifest": shop, "deleteAfter": "Run"}},
        {"name": "ready", "wait": ready},
        // The log disappears with the pod.
        has_counted("followed", 1),
        {"name": "kill", "when": "cycle.number == 1", "inject": kill},
        has_counted("counted", 3),
    ]);
    let logs = json!({"selector": selector, "patterns": ["^panic", "DATA RACE"], "ignore": ["recovered"], "policy": "FailCycle"});
    let spec = json!({
        "cycles": 2, "phases": [{"name": "p", "steps": steps}], "monitors": [{"name": "logs", "podLogs": logs}],
        "criteria": {"checks": [{"name": "lines", "metric": "monitors['logs']", "statistic": "Sum", "max": 0}]},
    });
    start_with_roles(&namespace, "logs", spec).await;
    let run = namespace.wait_until_finished("logs").await;
    let status = run.status.as_ref().unwrap();
    assert_eq!(
        (status.phase, status.cycles.failed, status.cycles.succeeded),
        (RunPhase::Failed, 1, 1),
        "{}",
        status.message
    );
    let cycles = namespace.records(&run, "cycle").await;
    let mut lines: Vec<_> =
        cycles[0]["monitors"][0]["lines"].as_array().unwrap().iter().filter_map(|line| line["text"].as_str()).collect();
    lines.sort_unstable();
    assert_eq!(lines, ["WARNING: DATA RACE", "panic: login with [redacted]", "panic: login with [redacted]"]);
    assert_eq!(status.check_results()[0].evidence.value, Some(3.0), "each line counts once");
    assert!(cycles[1]["evidence"].is_null() && cycles[1]["monitors"][0]["lines"].is_null(), "{}", cycles[1]);
    let (logs, _) = soak(&namespace, &["logs", "logs", "--failed"]);
    for expected in ["cycle 1: previous log of shop-", "(Error, exit code 2) <==", "restarts: 1", "Normal shop-"] {
        assert!(logs.contains(expected), "{expected}: {logs}");
    }
    let cause = verdict(&namespace, &["logs"]);
    assert!(
        cause.starts_with("Failed: Pod shop-") && cause.contains("logged “panic: login with [redacted]”"),
        "{cause}"
    );
    assert!([logs, cycles[0].to_string(), events(&namespace).await].iter().all(|text| !text.contains(PASSWORD)));
    namespace.delete().await;
}

#[tokio::test]
async fn report_counts_cycles_with_fault_and_zooms_in_browser() {
    let namespace = Namespace::create("cause").await;
    let _operator = Operator::start_in_namespace(&namespace, "soak-system", &[]);
    allow_faults(&namespace).await;
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "x"}})).await;
    let fault = json!({"target": {"apiVersion": "v1", "kind": "ConfigMap", "name": "x"}, "patch": {"patch": {"data": {"a": "b"}}}, "duration": "1s"});
    let condition = json!({"expression": "cycle.number % 2 == 1", "message": "\u{1b}[31mred\u{1b}[0m <!channel>"});
    let steps = json!([
        {"name": "fault", "when": "cycle.number % 2 == 0", "inject": {"template": fault}},
        {"name": "verify", "assert": {"conditions": [condition]}},
    ]);
    let spec =
        json!({"cycles": 6, "results": {"retention": {"succeeded": 1}}, "phases": [{"name": "p", "steps": steps}]});
    start_with_roles(&namespace, "cause", spec).await;
    let directory = directory(&namespace);
    let last_line = verdict(&namespace, &["cause", "--report", directory.to_str().unwrap()]);
    let cause = "Step p/verify failed in 3 of 3 cycles with the fault, and in 0 of 3 without it: red";
    assert!(last_line.starts_with(&format!("Failed: {cause}")), "{last_line}");

    let page = directory.join("report.html");
    let document = browser::document(&page);
    assert!(
        document.contains(&format!(r#"<h1 class="lead">{cause}"#)) && document.contains("<canvas"),
        "the script is allowed"
    );
    let seen = browser::evaluate(
        &page,
        "async () => {
            const timeline = document.getElementById('timeline'), span = () => timeline.dataset.view.split(' ').reduce((from, to) => to - from);
            const over = timeline.querySelector('.u-over'), box = over.getBoundingClientRect(), whole = span();
            const mouse = (type, share) => over.dispatchEvent(new MouseEvent(type, {bubbles: true, movementX: 9, clientX: box.x + share * box.width, clientY: box.y + 9}));
            mouse('mouseenter', 0.5);
            // A single moment can be between two cycles.
            const moment = Array.from({length: 19}, (_, step) => {
                mouse('mousemove', (step + 1) / 20);
                return timeline.querySelector('.moment').textContent;
            }).join();
            mouse('mousemove', 0.5);
            mouse('mousedown', 0.5); mouse('mousemove', 0.75); mouse('mouseup', 0.75);
            const dragged = span() / whole;
            document.querySelector('[data-action=out]').click();
            const fits = document.documentElement.scrollWidth - innerWidth;
            return {moment, dragged: Math.round(dragged * 20), out: Math.round(span() / whole * 20), overflow: Math.max(fits, 0)};
        }",
    );
    assert!(seen["moment"].as_str().unwrap().contains("cycle"), "{seen}");
    assert_eq!([&seen["dragged"], &seen["out"], &seen["overflow"]], [5, 10, 0], "{seen}");
    namespace.delete().await;
}

#[tokio::test]
async fn rare_missing_volume_and_rotated_log_are_named() {
    let namespace = Namespace::create("pod-causes").await;
    let _operator = Operator::start(&namespace);
    let mut stuck = script("true");
    let mounts = json!([{"volumeMounts": [{"name": "scripts", "mountPath": "/scripts"}]}]);
    stuck["template"] = json!({"spec": {"containers": mounts, "volumes": [{"name": "scripts", "configMap": {"name": "load-scripts"}}]}});
    let huge =
        script(r#"echo FIRST ERROR; yes "$(printf '%01000d' 0)" | head -n 12000; sleep 15; echo LAST LINE; exit 3"#);
    let steps = [("stuck", json!({"pendingTimeout": "20s", "pod": stuck})), ("huge", json!({"pod": huge}))];
    for (name, mut step) in steps {
        step["name"] = json!(name);
        namespace.create_run(name, json!({"phases": [{"name": "p", "steps": [step]}]})).await;
    }
    let run = namespace.wait_until_finished("stuck").await;
    assert_eq!(phase(&run), RunPhase::Failed);
    let record = namespace.records(&run, "cycle").await.remove(0).to_string();
    for text in [run.status.unwrap().message, record] {
        assert!(text.contains("ConfigMap load-scripts"), "{text}");
    }
    let run = namespace.wait_until_finished("huge").await;
    let log = &namespace.records(&run, "cycle").await[0]["phases"][0]["steps"][0]["log"];
    assert!(log["truncated"] == true && log["text"].as_str().unwrap().ends_with("LAST LINE\n"), "{log}");
    assert_eq!(log["text"] == "LAST LINE\n", soak(&namespace, &["logs", "huge"]).0.contains("rotated"), "{log}");
    namespace.delete().await;
}
