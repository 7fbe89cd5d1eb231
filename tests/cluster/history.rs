//! History of schedules: baselines and trends of deleted runs, the comparison of a failure with earlier ones, and forged ConfigMaps.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams, PostParams},
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, sync::mpsc};

use crate::support::{Namespace, Operator, plugin, wait_for};
use soak_api::names::label;

/// Schedule whose runs return their parameter `size`, and fail if it has grown.
struct Nightly {
    namespace: Namespace,
    /// Fields of the schedule's spec.
    fields: Value,
    /// Fields of the spec of its runs.
    run_fields: Value,
}

impl Nightly {
    /// Grants the permissions that the guides of the released commits name.
    async fn create(fields: Value) -> Self {
        let namespace = Namespace::create("history").await;
        let rules = json!([
            {"apiGroups": ["soak.dev"], "resources": ["soakruns"], "verbs": ["get", "list"]},
            {"apiGroups": [""], "resources": ["configmaps", "secrets"], "verbs": ["get"]},
            {"apiGroups": [""], "resources": ["serviceaccounts"], "verbs": ["get", "list", "watch"]},
        ]);
        namespace.allow("baseline", rules).await;
        let rules = json!([{"apiGroups": ["soak.dev"], "resources": ["soakruns"], "verbs": ["create", "delete"]}]);
        namespace.create_account("scheduler", rules).await;
        Self { namespace, fields, run_fields: json!({}) }
    }

    async fn apply(&self, size: u32) {
        let read = json!({
            "name": "read", "outputs": [{"name": "size", "value": "int(params.size)"}],
            "wait": {"objectRef": {"apiVersion": "v1", "kind": "ServiceAccount", "name": "soak"}, "successCondition": "true"},
        });
        let check = json!({"name": "growth", "metric": "steps.read.outputs.size", "statistic": "Change", "max": "10%"});
        let mut run = json!({
            "serviceAccountName": "soak", "cycles": 4, "phases": [{"name": "work", "steps": [read]}],
            "parameters": [{"name": "size", "value": size.to_string()}],
            "criteria": {"checks": [check], "baseline": {"lastRuns": 7, "ignore": ["Parameters"]}},
        });
        run.as_object_mut().unwrap().extend(self.run_fields.as_object().unwrap().clone());
        let mut spec = json!({"schedule": "@yearly", "serviceAccountName": "scheduler", "runTemplate": {"spec": run}});
        spec.as_object_mut().unwrap().extend(self.fields.as_object().unwrap().clone());
        let metadata = json!({"name": "nightly"});
        let schedule =
            json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakSchedule", "metadata": metadata, "spec": spec});
        self.namespace.apply(schedule).await;
    }

    fn call(&self, arguments: &[&str]) -> String {
        let output = plugin(&self.namespace, arguments);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    fn entries(&self) -> Vec<Value> {
        let history: Value = serde_json::from_str(&self.call(&["history", "nightly", "--json"])).unwrap();
        history["runs"].as_array().unwrap().clone()
    }

    async fn entry(&self, name: &str) -> Value {
        let find = || async { self.entries().into_iter().find(|entry| entry["run"]["name"] == name) };
        wait_for(&format!("the entry of {name}"), find).await
    }

    /// Executes a run, and checks the verdict in its entry.
    async fn expect(&self, name: &str, size: u32, reason: &str, part: &str) {
        self.apply(size).await;
        self.call(&["trigger", "nightly", "--name", name]);
        let verdict = &self.entry(name).await["verdict"];
        assert!(verdict["reason"] == reason && verdict["message"].as_str().unwrap().contains(part), "{verdict}");
    }

    async fn wait_for_runs(&self, expected: &[&str]) {
        let has_runs = || async {
            let runs = self.namespace.runs().list_metadata(&ListParams::default()).await.unwrap();
            runs.iter().map(ResourceExt::name_any).eq(expected.iter().copied()).then_some(())
        };
        wait_for(&format!("only the runs {expected:?}"), has_runs).await;
    }

    async fn reset(&self) {
        // Times of creation have whole seconds.
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        self.call(&["reset-baseline", "nightly"]);
    }
}

#[tokio::test]
async fn rare_baseline_has_runs_that_limits_delete_but_not_those_that_users_delete() {
    let nightly = Nightly::create(json!({"successfulRunsHistoryLimit": 1})).await;
    let operator = Operator::start(&nightly.namespace);
    nightly.expect("n1", 100, "NoBaseline", "no earlier run").await;
    nightly.expect("n2", 100, "CriteriaMet", "").await;
    operator.kill();
    let _operator = Operator::start(&nightly.namespace);
    nightly.expect("n3", 100, "CriteriaMet", "").await;
    nightly.wait_for_runs(&["n3"]).await;
    nightly.expect("n4", 150, "CriteriaNotMet", "since 3 earlier runs is 50 %").await;
    nightly.namespace.runs().delete("n3", &DeleteParams::default()).await.unwrap();
    nightly.wait_for_runs(&["n4"]).await;
    nightly.expect("n5", 150, "CriteriaNotMet", "since 2 earlier runs is 50 %").await;
    let trend = nightly.call(&["trend", "-l", "soak.dev/schedule=nightly"]);
    assert!(trend.contains("▁▁▁██"), "{trend}");
    nightly.reset().await;
    nightly.expect("n6", 150, "NoBaseline", "no earlier run").await;
    nightly.expect("n7", 150, "CriteriaMet", "").await;
    assert_eq!(nightly.entries().len(), 7);
    nightly.namespace.delete().await;
}

#[tokio::test]
async fn forged_history_is_no_baseline_and_starts_none() {
    let nightly = Nightly::create(json!({"successfulRunsHistoryLimit": 0})).await;
    let _operator = Operator::start(&nightly.namespace);
    nightly.expect("n1", 100, "NoBaseline", "").await;
    nightly.wait_for_runs(&[]).await;
    let maps: Api<ConfigMap> = Api::namespaced(nightly.namespace.client.clone(), &nightly.namespace.name);
    let mut page = maps.list(&ListParams::default().labels(label::HISTORY)).await.unwrap().items.remove(0);
    assert!(page.immutable == Some(true) && page.owner_references()[0].kind == "SoakSchedule");
    maps.delete(&page.name_any(), &DeleteParams::default()).await.unwrap();
    page.metadata.resource_version = None;
    page.data.iter_mut().flatten().for_each(|(_, text)| *text = text.replace("100.0", "150.0"));
    maps.create(&PostParams::default(), &page).await.unwrap();
    nightly.expect("n2", 150, "Inconclusive", "was deleted or modified").await;
    nightly.reset().await;
    nightly.expect("n3", 150, "NoBaseline", "").await;
    nightly.namespace.delete().await;
}

#[tokio::test]
async fn history_starts_with_existing_runs_and_has_those_with_short_ttl() {
    let mut nightly = Nightly::create(json!({"rememberedRuns": 0})).await;
    let _operator = Operator::start(&nightly.namespace);
    nightly.apply(100).await;
    for name in ["n1", "n2"] {
        plugin(&nightly.namespace, &["trigger", "nightly", "--name", name, "--wait"]);
    }
    assert!(nightly.entries().is_empty());
    (nightly.fields, nightly.run_fields) = (json!({}), json!({"ttlAfterFinished": "0s"}));
    nightly.expect("n3", 150, "CriteriaNotMet", "").await;
    assert_eq!(nightly.entry("n1").await["environment"]["parameters"]["size"], "100");
    nightly.wait_for_runs(&["n1", "n2"]).await;
    assert_eq!(nightly.entries().len(), 3);
    let site = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(&nightly.namespace.name);
    nightly.call(&["history", "nightly", "-o", &site.to_string_lossy()]);
    assert!(site.join(".nojekyll").exists());
    let page = crate::support::browser::document(&site.join("index.html"));
    assert!(page.contains("href=\"runs/n2-"));
    assert!(!page.contains("runs/n3-"));
    assert!(page.contains("This failure is new"));
    assert_eq!(std::fs::read_dir(site.join("runs")).unwrap().count(), 2);
    nightly.namespace.delete().await;
}

#[tokio::test]
async fn site_has_logs_only_on_request() {
    let mut nightly = Nightly::create(json!({})).await;
    let rules =
        json!([{"apiGroups": [""], "resources": ["pods", "pods/log", "events"], "verbs": ["get", "list", "watch"]}]);
    nightly.namespace.allow("evidence", rules).await;
    let command = ["sh", "-c", "while echo panic: customer $((4700 + 11)); do sleep 1; done"];
    let containers = json!([{"name": "shop", "image": "localhost/busybox:1", "command": command}]);
    let pod = json!({"terminationGracePeriodSeconds": 0, "containers": containers});
    nightly
        .namespace
        .apply(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "shop"}, "spec": pod}))
        .await;
    let object_ref = json!({"apiVersion": "v1", "kind": "Pod", "name": "shop"});
    let steps = json!([
        {"name": "ready", "wait": {"objectRef": object_ref, "successCondition": "ready(object)"}},
        {"name": "serve", "sleep": {"duration": "4s"}},
    ]);
    nightly.run_fields = json!({
        "cycles": 1, "phases": [{"name": "p", "steps": steps}], "criteria": {},
        "monitors": [{"name": "logs", "podLogs": {"patterns": ["^panic"]}}],
    });
    let _operator = Operator::start(&nightly.namespace);
    nightly.apply(100).await;
    plugin(&nightly.namespace, &["trigger", "nightly", "--name", "n1", "--wait"]);
    nightly.entry("n1").await;
    for options in [&[][..], &["--logs"]] {
        let site = format!("{}/{}-{}", env!("CARGO_TARGET_TMPDIR"), nightly.namespace.name, options.len());
        nightly.call(&[&["history", "nightly", "-o", &site], options].concat());
        let search = std::process::Command::new("grep").args(["-rl", "customer 4711", &site]).output().unwrap();
        assert_eq!(search.status.success(), !options.is_empty(), "{}", String::from_utf8_lossy(&search.stdout));
    }
    nightly.namespace.delete().await;
}

#[tokio::test]
async fn report_and_notification_say_since_when_and_what_has_changed() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (sender, mut bodies) = mpsc::unbounded_channel();
    let receiver = axum::Router::new().fallback(async move |body: String| sender.send(body).unwrap());
    tokio::spawn(async { axum::serve(listener, receiver).await });
    let mut nightly = Nightly::create(json!({})).await;
    nightly.run_fields = json!({"notifications": {"secretName": "chat"}});
    let secret =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "chat"}, "stringData": {"url": url}});
    nightly.namespace.apply(secret).await;
    let _operator = Operator::start(&nightly.namespace);
    for (name, size, reason) in [
        ("n1", 100, "NoBaseline"),
        ("n2", 100, "CriteriaMet"),
        ("n3", 150, "CriteriaNotMet"),
        ("n4", 160, "CriteriaNotMet"),
    ] {
        nightly.expect(name, size, reason, "").await;
    }
    let directory = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(&nightly.namespace.name);
    let report = plugin(&nightly.namespace, &["report", "n4", "-o", &directory.to_string_lossy()]);
    let notified = async {
        loop {
            let body = bodies.recv().await.unwrap();
            if body.contains("soakruns/n4") {
                return body;
            }
        }
    };
    let notification = tokio::time::timeout(std::time::Duration::from_mins(1), notified).await.unwrap();
    let search = "kubectl soak search soakschedule/nightly --first-bad 'size=100,150,160'";
    for text in [String::from_utf8(report.stderr).unwrap(), notification] {
        let parts = ["has occurred 2 times since", "(run n3)", "parameter size from 100 to 160", search];
        assert!(parts.iter().all(|part| text.contains(part)), "{text}");
    }
    let words: Vec<&str> = search.split(' ').skip(2).map(|word| word.trim_matches('\'')).chain(["--dry-run"]).collect();
    let manifest: Value = serde_yaml_ng::from_str(&nightly.call(&words)).unwrap();
    let run = &manifest["spec"]["runTemplate"]["spec"];
    assert_eq!((&run["criteria"]["baseline"]["run"], &run["notifications"]), (&json!("n2"), &Value::Null));
    nightly.namespace.delete().await;
}
