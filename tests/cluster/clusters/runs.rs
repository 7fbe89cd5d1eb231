//! Steps on other clusters: permissions, credentials and lost connections.

use std::process::Command;

use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, ListParams},
};
use serde_json::{Value, json};

use crate::{
    clusters::fixture::{
        RemoteAccount, TcpProxy, apply_secret, apply_step, clusters, connect_through_proxy, is_reachable, message,
        secrets, single_step,
    },
    support::{
        Namespace, Operator,
        bucket::{Bucket, SECRET},
        is_running, operator_image, phase, script, wait_for,
    },
};
use soak_api::checkpoint::RunPhase;

#[tokio::test]
async fn steps_act_with_credentials_of_kubeconfig_and_leak_no_token() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    apply_secret(&namespace, &other.kubeconfig()).await;
    let operator = Operator::start(&namespace);
    // The run's service account has no permissions for ConfigMaps.
    let mut spec = single_step(&apply_step("left", "hub-b", "Never"));
    spec["phases"][0]["steps"].as_array_mut().unwrap().extend([
        apply_step("held", "hub-b", "Cycle"),
        json!({"name": "pod", "pod": on_hub_b(script("echo from there"))}),
    ]);
    namespace.create_run("there", spec).await;
    let run = namespace.wait_until_finished("there").await;
    assert_eq!(phase(&run), RunPhase::Succeeded, "{}", message(&run));
    let cluster = run.status.as_ref().unwrap().clusters.iter().find(|cluster| cluster.name == "hub-b").unwrap().clone();
    assert!(cluster.reachable, "{cluster:?}");
    assert!(cluster.version.is_some(), "{cluster:?}");
    assert!(cluster.latency_milliseconds.is_some(), "{cluster:?}");
    let maps: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let left = maps.get("left").await.unwrap();
    assert!(left.owner_references().is_empty());
    assert!(maps.get_opt("held").await.unwrap().is_none(), "the tracked object is deleted on its cluster");
    let records = namespace.records(&run, "cycle").await;
    let step = &records[0]["phases"][0]["steps"][2];
    assert_eq!(step["cluster"], "hub-b");
    assert_eq!(step["log"]["text"], "from there\n");
    assert!(records[0]["environment"]["clusters"]["hub-b"].is_string());
    let pods: Api<Pod> = Api::namespaced(namespace.client.clone(), &namespace.name);
    wait_for("the deletion of the pod", || async {
        pods.list(&ListParams::default()).await.unwrap().items.is_empty().then_some(())
    })
    .await;
    namespace.wait_until("there", "removed its finalizer", |run| run.finalizers().is_empty()).await;
    let outputs = [
        operator.read_log(),
        json!(namespace.runs().get("there").await.unwrap()).to_string(),
        json!(records).to_string(),
    ];
    for text in outputs {
        assert!(!text.contains(&other.token), "the text contains a token");
    }
    namespace.delete().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_and_artifacts_of_other_cluster_are_stored() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    apply_secret(&namespace, &other.kubeconfig()).await;
    let bucket = Bucket::start("there").await;
    bucket.create_secret(&namespace, SECRET).await;
    let image = operator_image();
    let _operator = Operator::start_with(&namespace, &["--helper-image", &image]);
    let mut pod = on_hub_b(script("echo from there; seq 10000 > $SOAK_ARTIFACTS/there.txt; exit 3"));
    pod["artifacts"] = json!({});
    let mut spec = single_step(&json!({"name": "pod", "pod": pod}));
    spec["results"] = json!({"objectStore": bucket.spec()});
    namespace.create_run("stored", spec).await;
    let run = namespace.wait_until_finished("stored").await;
    assert_eq!(phase(&run), RunPhase::Failed, "{}", message(&run));
    let step = &bucket.cycle_records(&run)[0]["phases"][0]["steps"][0];
    assert_eq!((&step["cluster"], &step["log"]["text"]), (&json!("hub-b"), &json!("from there\n")), "{step:#}");
    assert_eq!(
        (&step["artifacts"]["bytes"], &step["artifacts"]["problem"]),
        (&json!(48_894), &Value::Null),
        "{step:#}"
    );
    let directory = bucket.attempt_directory(&run, 1);
    let artifact = std::fs::read_to_string(directory.join("artifacts/c000001/work/pod-1/there.txt")).unwrap();
    assert!(artifact.ends_with("\n10000\n"), "{}", artifact.len());
    assert!(directory.join(step["log"]["file"].as_str().unwrap()).is_file());
    namespace.delete().await;
}

fn on_hub_b(mut step: Value) -> Value {
    step["cluster"] = json!("hub-b");
    step
}

#[tokio::test]
async fn run_waits_for_valid_credentials() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    let operator = Operator::start(&namespace);
    namespace.create_run("waits", single_step(&apply_step("left", "hub-b", "Never"))).await;
    let wait_for_message = |expected: &'static str| {
        let namespace = &namespace;
        async move {
            let run = namespace
                .wait_until("waits", "reported the expected problem", |run| message(run).contains(expected))
                .await;
            assert_eq!(run.status.unwrap().reason, "ClusterUnreachable");
        }
    };
    wait_for_message("hub-b does not exist").await;
    apply_secret(&namespace, "users: canary-token").await;
    wait_for_message("not a kubeconfig in YAML format").await;
    let wrong = other.kubeconfig_with(&other.server, "canary-token", &other.authority);
    apply_secret(&namespace, &wrong).await;
    wait_for_message("rejects the credentials").await;
    // The server's certificate is not signed by this authority.
    let authority = create_authority();
    apply_secret(&namespace, &other.kubeconfig_with(&other.server, &other.token, &authority)).await;
    wait_for_message("certificate").await;
    secrets(&namespace).delete("hub-b", &DeleteParams::default()).await.unwrap();
    wait_for_message("hub-b does not exist").await;
    apply_secret(&namespace, &other.kubeconfig()).await;
    let run = namespace.wait_until_finished("waits").await;
    assert_eq!(phase(&run), RunPhase::Succeeded, "{}", message(&run));
    for text in [operator.read_log(), json!(run).to_string()] {
        assert!(!text.contains("canary-token") && !text.contains(&other.token), "the text contains a token");
    }
    namespace.delete().await;
}

/// Returns the certificate of a new authority in Base64.
fn create_authority() -> String {
    let script = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout /dev/null -subj /CN=unrelated -days 2 2>/dev/null | base64 -w0";
    let output = Command::new("sh").args(["-c", script]).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(!text.is_empty(), "openssl created no certificate");
    text
}

#[tokio::test]
async fn unreachable_cluster_blocks_only_steps_that_use_it() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    namespace
        .allow("soak-maps", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["create", "get", "list", "watch", "patch", "delete"]}]))
        .await;
    let mut proxy = TcpProxy::start(other.address()).await;
    apply_secret(&namespace, &other.kubeconfig_through(&proxy)).await;
    let _operator = Operator::start(&namespace);
    let wait = json!({"name": "go", "wait": {"objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "go"}, "successCondition": "object != null"}});
    let spec = json!({"clusters": clusters(), "phases": [{"name": "work", "steps": [wait, apply_step("here", "hub-a", "Never"), apply_step("there", "hub-b", "Never")]}]});
    namespace.create_run("blocked", spec).await;
    namespace.wait_until("blocked", "started", |run| phase(run) == RunPhase::Running).await;
    proxy.stop().await;
    namespace
        .wait_until("blocked", "reported hub-b as unreachable", |run| is_reachable(run, "hub-b") == Some(false))
        .await;
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "go"}})).await;
    let run = namespace
        .wait_until("blocked", "waited for the cluster", |run| message(run).contains("cluster hub-b is unreachable"))
        .await;
    assert_eq!(phase(&run), RunPhase::Running);
    let maps: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    assert!(maps.get_opt("here").await.unwrap().is_some(), "the step on the reachable cluster succeeded");
    namespace
        .create_run(
            "undisturbed",
            json!({"phases": [{"name": "work", "steps": [{"name": "nap", "sleep": {"duration": "1s"}}]}]}),
        )
        .await;
    assert_eq!(phase(&namespace.wait_until_finished("undisturbed").await), RunPhase::Succeeded);
    proxy.restart().await;
    let run = namespace.wait_until_finished("blocked").await;
    assert_eq!(phase(&run), RunPhase::Succeeded, "{}", message(&run));
    assert_eq!(is_reachable(&run, "hub-b"), Some(true));
    namespace.delete().await;
}

#[tokio::test]
async fn roles_swap_after_each_cycle_despite_operator_crashes() {
    let namespace = Namespace::create("clusters").await;
    let other = RemoteAccount::create(&namespace).await;
    namespace
        .allow(
            "soak-maps",
            json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["create", "get", "patch", "delete"]}]),
        )
        .await;
    apply_secret(&namespace, &other.kubeconfig()).await;
    let nap = |name: &str| json!({"name": name, "sleep": {"duration": "500ms"}});
    let mut spec = json!({
        "cycles": 4,
        "clusters": clusters(),
        "roles": {"primary": "hub-a", "secondary": "hub-b"}, "roleSwapPolicy": "AfterSuccess",
        "phases": [
            {"name": "one", "steps": [nap("n"), apply_step("old", "primary", "Cycle")]},
            {"name": "two", "steps": [nap("m"), apply_step("new", "secondary", "Cycle")]},
        ],
    });
    spec["phases"][0]["steps"].as_array_mut().unwrap().push(json!({"name": "pod", "pod": {"cluster": "secondary", "image": "localhost/busybox:1", "command": ["true"], "template": {"spec": {"containers": [{"name": "step", "imagePullPolicy": "Never"}]}}}}));
    let mut operator = Operator::start(&namespace);
    namespace.create_run("swaps", spec).await;
    for (cycle, phase_name) in [(1, "one"), (2, "two"), (3, "one"), (4, "two")] {
        let position = format!("{cycle} {phase_name}");
        namespace
            .wait_until("swaps", "reached the time of the crash", |run| {
                let status = run.status.clone().unwrap_or_default();
                status.current_step.starts_with(&position) || status.cycles.completed >= cycle
            })
            .await;
        operator.kill();
        operator = Operator::start(&namespace);
    }
    let run = namespace.wait_until_finished("swaps").await;
    let status = run.status.clone().unwrap();
    assert_eq!((phase(&run), status.role_swaps), (RunPhase::Succeeded, 4), "{}", message(&run));
    assert_eq!(status.roles["primary"], "hub-a");
    for record in namespace.records(&run, "cycle").await {
        let cycle = record["cycle"].as_u64().unwrap();
        let (primary, secondary) = if cycle % 2 == 1 { ("hub-a", "hub-b") } else { ("hub-b", "hub-a") };
        assert_eq!(record["environment"]["roles"], json!({"primary": primary, "secondary": secondary}));
        for step in record["phases"].as_array().unwrap().iter().flat_map(|phase| phase["steps"].as_array().unwrap()) {
            let expected = match step["name"].as_str().unwrap() {
                "old" => json!(primary),
                "new" | "pod" => json!(secondary),
                _ => Value::Null,
            };
            assert_eq!(step["cluster"], expected, "cycle {cycle}: {step}");
        }
    }
    drop(operator);
    namespace.delete().await;
}

#[tokio::test]
async fn namespace_deleted_during_outage_leaves_no_objects_on_other_cluster() {
    let (namespace, remote) = (Namespace::create("clusters").await, Namespace::create("clusters").await);
    let mut proxy = connect_through_proxy(&namespace, &remote).await;
    let _operator = Operator::start(&namespace);
    let mut apply = apply_step("there", "hub-b", "Run");
    apply["apply"]["manifest"]["metadata"]["namespace"] = json!(remote.name);
    let steps = json!([apply, {"name": "nap", "sleep": {"duration": "20m"}}]);
    namespace.create_run("run", json!({"clusters": clusters(), "phases": [{"name": "work", "steps": steps}]})).await;
    namespace.wait_until("run", "created its object", |run| is_running(run, "nap")).await;
    proxy.stop().await;
    secrets(&namespace).delete("hub-b", &DeleteParams::default()).await.unwrap();
    namespace.request_deletion().await;
    namespace.wait_until("run", "started its cleanup", |run| phase(run) == RunPhase::CleaningUp).await;
    let maps: Api<ConfigMap> = Api::namespaced(remote.client.clone(), &remote.name);
    assert!(maps.get_opt("there").await.unwrap().is_some());
    proxy.restart().await;
    wait_for("the deletion of the run", || async {
        namespace.runs().get_opt("run").await.ok()?.is_none().then_some(())
    })
    .await;
    assert_eq!(maps.get_opt("there").await.unwrap(), None);
    remote.delete().await;
}
