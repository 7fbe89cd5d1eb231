//! Tests of all workloads of a namespace.

use std::fs;

use kube::{Api, ResourceExt, api::ListParams};
use serde_json::{Value, json};

use super::{allow_faults, apply_all, create_secret, directory, soak, start_with_roles, workload};
use crate::support::{Namespace, Operator, is_running, operator_image, plugin, wait_for};
use soak_api::{Reason, SoakRun, SoakSchedule};

const IDLE: &str = "trap exit TERM; sleep 999 & wait";

/// Returns a namespace with a healthy and a broken queue worker, a database, and a workload with an invalid annotation.
async fn namespace_with_fleet() -> Namespace {
    let namespace = Namespace::create("night").await;
    allow_faults(&namespace).await;
    create_secret(&namespace).await;
    let mut broken =
        workload("Deployment", "broken", "trap exit TERM; while true; do echo 'panic: no money'; sleep 1; done");
    broken["metadata"]["annotations"] = json!({"soak.dev/test": "failFast: true"});
    let mut database = workload("Deployment", "db", IDLE);
    database["spec"]["template"]["spec"]["containers"][0]["ports"] = json!([{"containerPort": 5_432}]);
    let mut typo = workload("Deployment", "typo", IDLE);
    typo["metadata"]["annotations"] = json!({"soak.dev/test": "pathz: [/]"});
    for object in [broken, database, typo, workload("Deployment", "healthy", IDLE)] {
        namespace.apply(object).await;
    }
    namespace
}

fn start_operator(namespace: &Namespace) -> Operator {
    Operator::start_in_namespace(namespace, "soak-system", &["--helper-image", &operator_image()])
}

async fn runs(namespace: &Namespace) -> Vec<SoakRun> {
    namespace.runs().list(&ListParams::default()).await.unwrap().items
}

/// Checks the result of each workload in a table.
fn assert_results(table: &str) {
    for (name, result) in [("broken", "Failed"), ("healthy", "Succeeded"), ("db", "Left out"), ("typo", "Not tested")] {
        let row = table.lines().find(|line| line.starts_with(&format!("deployment/{name} ")));
        assert!(row.is_some_and(|row| row.contains(result)), "{name}: {table}");
    }
}

#[tokio::test]
async fn night_tests_each_workload_once_despite_crash() {
    let namespace = namespace_with_fleet().await;
    let run = json!({"serviceAccountName": "tester", "test": {"duration": "2m", "faults": ["kill"]}});
    let spec = json!({"schedule": "0 0 29 2 *", "serviceAccountName": "scheduler", "workloadSelector": {}, "runTemplate": {"spec": run}});
    let schedule = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "metadata": {"name": "nightly"}, "spec": spec});
    let file = directory(&namespace).join("schedule.json");
    fs::write(&file, schedule.to_string()).unwrap();
    apply_all(&namespace, &soak(&namespace, &["rbac", "-f", file.to_str().unwrap()]).0).await;
    namespace.apply(schedule).await;
    let operator = start_operator(&namespace);
    assert_eq!(soak(&namespace, &["trigger", "nightly"]).0, "soakschedule.soak.dev/nightly triggered\n");

    let is_serving = |run: &SoakRun| run.name_any().contains("healthy") && is_running(run, "serve");
    let healthy =
        wait_for("the second test", || async { runs(&namespace).await.into_iter().find(is_serving) }).await.name_any();
    operator.kill();
    let _operator = start_operator(&namespace);
    namespace
        .wait_until(&healthy, "kills", |run| is_running(run, "settle") || run.status.as_ref().unwrap().phase.is_final())
        .await;
    let schedules = Api::<SoakSchedule>::namespaced(namespace.client.clone(), &namespace.name);
    wait_for("the end of the night", || async { schedules.get("nightly").await.unwrap().status?.night?.finished_at })
        .await;

    assert_eq!(runs(&namespace).await.len(), 2);
    let (table, _) = soak(&namespace, &["history", "nightly"]);
    assert_results(&table);
    assert!(table.contains("pathz: unknown field") && table.contains("logged a crash"), "{table}");
    let site = directory(&namespace).join("site");
    soak(&namespace, &["history", "nightly", "--output", site.to_str().unwrap()]);
    let page = fs::read_to_string(site.join("index.html")).unwrap().replace("&#x2f;", "/");
    let links: Vec<&str> = page.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next()).collect();
    assert!(links.len() == 2 && links.iter().all(|link| site.join(link).exists()), "{links:?}");
    namespace.delete().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rare_command_for_all_has_line_for_each_and_worst_exit_code() {
    let namespace = namespace_with_fleet().await;
    let _operator = start_operator(&namespace);
    let report = directory(&namespace).join("all");
    let arguments = ["test", "--all", "--yes", "--duration=2m", "--faults=kill", "--report", report.to_str().unwrap()];
    let output = plugin(&namespace, &arguments);
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    assert_results(&String::from_utf8(output.stdout).unwrap());
    assert!(report.join("deployment-healthy/report.html").exists());
    assert_eq!(plugin(&namespace, &["test", "--selector=tier in (none)", "--yes"]).status.code(), Some(4));
    namespace.delete().await;
}

#[tokio::test]
async fn tests_of_two_workloads_with_same_mutex_take_turns() {
    let namespace = namespace_with_fleet().await;
    let _operator = start_operator(&namespace);
    let spec = |name: &str| -> Value {
        json!({"mutex": {"name": "shop"}, "test": {"workloadRef": {"kind": "Deployment", "name": name}, "faults": ["kill"]}})
    };
    start_with_roles(&namespace, "first", spec("healthy")).await;
    namespace.wait_until("first", "serves", |run| is_running(run, "serve")).await;
    start_with_roles(&namespace, "second", spec("typo")).await;
    let waits = |run: &SoakRun| {
        run.status.as_ref().is_some_and(|it| it.reason == Reason::WaitingForMutex && it.message.contains("first"))
    };
    namespace.wait_until("second", "waits", waits).await;
    namespace.patch_run("first", json!({"abort": true})).await;
    namespace.wait_until("second", "serves", |run| is_running(run, "serve")).await;
    namespace.patch_run("second", json!({"abort": true})).await;
    namespace.wait_until_finished("second").await;
    namespace.delete().await;
}
