//! The script for CI jobs, `kubectl soak doctor`, and the warning about GitOps tools.

use std::{env, fs, path::PathBuf, process::Command};

use k8s_openapi::api::core::v1::Event;
use kube::{Api, api::ListParams};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, kubeconfig, plugin, plugin_path, script, wait_for};

fn directory(namespace: &Namespace) -> PathBuf {
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name)
}

/// Runs `soak.sh` as in GitHub Actions, checks its exit code, and returns its output.
fn job(namespace: &Namespace, arguments: &[&str], variables: &[(&str, &str)], code: i32) -> String {
    let programs = [plugin_path(), env::var_os("SOAK_TEST_KUBECTL").unwrap().into()];
    let [plugin, kubectl] = programs.each_ref().map(|path| path.parent().unwrap().display());
    let output = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/integrations/ci/soak.sh"))
        .args(arguments)
        .env("PATH", format!("{plugin}:{kubectl}:{}", env::var("PATH").unwrap()))
        .env("KUBECONFIG", kubeconfig())
        .env("SOAK_NAMESPACE", &namespace.name)
        .env("SOAK_REPORTS", directory(namespace))
        .env("GITHUB_STEP_SUMMARY", directory(namespace).join("summary.md"))
        .envs(variables.iter().copied())
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(code), "{arguments:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

#[tokio::test]
async fn rare_later_job_collects_each_verdict_once() {
    let namespace = Namespace::create("pipeline").await;
    let steps = json!([{"name": "s", "assert": {"conditions": [{"expression": "params.result == 'good'"}]}}]);
    namespace
        .apply(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakTemplate", "metadata": {"name": "check"},
            "spec": {"parameters": [{"name": "result"}], "runSpec": {"cycles": 1, "phases": [{"name": "p", "steps": steps}]}},
        }))
        .await;
    let [good, bad, invalid] = ["result=good", "result=bad", "result=good other=1"].map(|parameters| {
        let variables = [("SOAK_PARAMETERS", parameters), ("SOAK_COMMIT", "4f2a"), ("SOAK_PULL_REQUEST", "7")];
        job(&namespace, &["start", "check", "--service-account", "soak"], &variables, 0)
    });
    assert_eq!(job(&namespace, &["due"], &[], 0), "");
    assert_eq!(job(&namespace, &["due"], &[("SOAK_MAX_HOURS", "0")], 0).lines().count(), 3);
    assert!(job(&namespace, &["collect", &good], &[("SOAK_TIMEOUT", "1s")], 5).contains("no operator has started"));

    let operator = Operator::start(&namespace);
    for (run, code, state) in [(good, 0, "success"), (bad, 3, "failure"), (invalid, 4, "error")] {
        namespace.wait_until_finished(&run).await;
        assert!(job(&namespace, &["due"], &[], 0).contains(&run));
        let output = job(&namespace, &["collect", &run], &[], code);
        assert_eq!(output.contains("\n::error title="), code != 0, "{output}");
        assert_eq!(output.contains("\n::warning::p/s: AssertionFailed"), code == 3, "{output}");
        let read = |path: &str| fs::read_to_string(directory(&namespace).join(path)).unwrap();
        let result: Value = serde_json::from_str(&read(&format!("{run}/result.json"))).unwrap();
        assert_eq!([&result["state"], &result["commit"], &result["pullRequest"]], [state, "4f2a", "7"]);
        assert!(read("summary.md").ends_with(&read(&format!("{run}/report.md"))));
        job(&namespace, &["acknowledge", &run], &[], 0);
    }
    assert_eq!(job(&namespace, &["due"], &[], 0), "");
    job(&namespace, &["collect", "missing"], &[], 1);
    operator.terminate();
    namespace.delete().await;
}

#[tokio::test]
async fn run_with_misspelled_field_is_not_created() {
    let namespace = Namespace::create("pipeline").await;
    let phases = json!([{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}]);
    let spec = json!({"serviceAccountName": "soak", "cycles": 1, "phases": phases, "critera": {}});
    let run = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "a"}, "spec": spec});
    let path = directory(&namespace).with_extension("json");
    fs::write(&path, run.to_string()).unwrap();
    let output = plugin(&namespace, &["run", "-f", path.to_str().unwrap()]);
    assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains("spec.critera"), "{output:?}");
    namespace.delete().await;
}

/// Waits until the doctor reports a problem with a fix.
async fn wait_for_problem(namespace: &Namespace, arguments: &[&str], expected: &str) {
    let code = wait_for(expected, || async {
        let output = plugin(namespace, &[&["doctor", "-o", "json"], arguments].concat());
        let findings: Vec<Value> = serde_json::from_slice(&output.stdout).ok()?;
        let mut problems = findings.iter().filter(|it| it["state"] == "Problem" && it["fix"].is_string());
        problems.any(|it| it["message"].as_str().unwrap().contains(expected)).then_some(output.status.code())
    });
    assert_eq!(code.await, Some(1));
}

#[tokio::test]
async fn doctor_finds_missing_operator_permission_image_node_and_quota() {
    let namespace = Namespace::create("doctor").await;
    // The doctor must not recommend permissions for a tenant's Deployment with the label of the operator.
    let labels = json!({"app.kubernetes.io/part-of": "soak-operator"});
    let pod = json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "i"}]}});
    namespace
        .apply(json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "soak-operator", "labels": labels},
            "spec": {"replicas": 0, "selector": {"matchLabels": labels}, "template": pod},
        }))
        .await;
    wait_for_problem(&namespace, &[], "No Deployment of the operator").await;
    let operator = Operator::start(&namespace);
    let (mut image, mut node) = (script("true"), script("true"));
    image["image"] = "localhost/missing:1".into();
    node["template"]["spec"]["nodeSelector"] = json!({"missing": "label"});
    let cases = [
        ("permission", "default", script("true"), "cannot create pods"),
        ("image", "soak", image, "ErrImageNeverPull"),
        ("node", "soak", node, "Unschedulable"),
    ];
    for (name, account, pod, expected) in cases {
        let phases = json!([{"name": "p", "steps": [{"name": "s", "pod": pod}]}]);
        namespace.create_run(name, json!({"serviceAccountName": account, "phases": phases})).await;
        wait_for_problem(&namespace, &[name], expected).await;
    }
    let spec = json!({"hard": {"pods": "0"}});
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "small"}, "spec": spec}))
        .await;
    wait_for_problem(&namespace, &[], "Quota small is used up").await;
    for name in ["permission", "image", "node"] {
        namespace.patch_run(name, json!({"abort": true})).await;
        namespace.wait_until_finished(name).await;
    }
    operator.terminate();
    namespace.delete().await;
}

#[tokio::test]
async fn dry_run_warns_about_target_of_gitops_tool() {
    let namespace = Namespace::create("gitops").await;
    let allowed = json!({"name": namespace.name, "labels": {"soak.dev/injection": "allowed"}});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": allowed})).await;
    let verbs = ["get", "list", "watch", "patch"];
    namespace.allow("inject", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": verbs}])).await;
    let metadata = json!({"name": "settings", "labels": {"kustomize.toolkit.fluxcd.io/name": "shop"}});
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"mode": "good"}}))
        .await;
    let operator = Operator::start_in_namespace(&namespace, "default", &[]);
    namespace
        .apply(json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "metadata": {"name": "change"},
            "spec": {
                "serviceAccountName": "soak", "duration": "1s", "dryRun": true,
                "target": {"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"},
                "patch": {"patch": {"data": {"mode": "bad"}}},
            },
        }))
        .await;
    let events: Api<Event> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let warnings = ListParams::default().fields("reason=ManagedByGitOps,type=Warning");
    let message = wait_for("the warning", || async { events.list(&warnings).await.ok()?.items.pop()?.message }).await;
    assert!(message.starts_with("Flux manages ConfigMap"), "{message}");
    operator.terminate();
    namespace.delete().await;
}
