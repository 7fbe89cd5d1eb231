//! A `podLeaks` monitor inspects a Go server whose image has no shell, under the restricted Pod Security Standard.

mod cpu;
mod residues;
mod runtimes;

use std::process::Command;

use serde_json::{Value, json};

use crate::support::{Namespace, Operator, operator_image, phase, plugin, wait_for};
use soak_api::{SoakRun, checkpoint::RunPhase};

/// Starts an operator with a higher priority than that of the other tests.
///
/// The operator parses specs and evaluates expressions on threads with a low priority. In a pod, these only compete with its own threads. Here,
/// they would compete with each busy process of the machine, and a run could resume more than a minute late.
fn operator(namespace: &Namespace) -> Operator {
    let operator = Operator::start_in_namespace(namespace, "soak-system", &["--helper-image", &operator_image()]);
    // This needs root. Without it, the test only needs a less busy machine.
    let raise = |thread: &str| Command::new("renice").args(["--priority", "-10", "--pid", thread]).output();
    // Later threads inherit the priority of the main one.
    _ = raise(&operator.pid().to_string());
    for thread in std::fs::read_dir(format!("/proc/{}/task", operator.pid())).unwrap().flatten() {
        _ = raise(&thread.file_name().to_string_lossy());
    }
    operator
}

async fn restricted_namespace() -> Namespace {
    let namespace = Namespace::create("leaks").await;
    let labels = json!({"pod-security.kubernetes.io/enforce": "restricted", "soak.dev/injection": "allowed"});
    namespace
        .apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace.name, "labels": labels}}))
        .await;
    let rules = json!([
        {"apiGroups": [""], "resources": ["pods"], "verbs": ["list", "watch"]},
        {"apiGroups": [""], "resources": ["pods/ephemeralcontainers"], "verbs": ["patch"]},
    ]);
    namespace.allow("inspect", rules).await;
    namespace
}

/// Starts a Go server that leaks a resource, and returns a request to it.
async fn serve(namespace: &Namespace, leak: &str) -> Value {
    serve_with(namespace, leak, leak, json!({"image": "localhost/leaks-go:1", "args": [leak]})).await
}

/// Starts a pod with the label `leak`, and returns a request to it.
async fn serve_with(namespace: &Namespace, name: &str, leak: &str, mut container: Value) -> Value {
    container["name"] = "shop".into();
    container["securityContext"] =
        json!({"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}});
    container["readinessProbe"] = json!({"tcpSocket": {"port": 8080}, "periodSeconds": 1});
    container["resources"] = json!({"requests": {"cpu": "100m"}, "limits": {"memory": "256Mi"}});
    let security = json!({"runAsNonRoot": true, "runAsUser": 1234, "seccompProfile": {"type": "RuntimeDefault"}});
    let spec = json!({
        "serviceAccountName": "soak", "containers": [container], "securityContext": security, "terminationGracePeriodSeconds": 1,
        "volumes": [{"name": "tmp", "emptyDir": {}}],
    });
    namespace.apply(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"leak": leak}}, "spec": spec})).await;
    let address = wait_for("the server", || async {
        let status = namespace.pods().get(name).await.ok()?.status?;
        if status.container_statuses.iter().flatten().any(|it| it.ready) { status.pod_ip } else { None }
    });
    json!({"name": name, "url": format!("http://{}:8080/", address.await)})
}

fn check<'a>(run: &'a SoakRun, name: &str) -> &'a str {
    let mut results = run.status.as_ref().unwrap().check_results().iter();
    &results.find(|it| it.status.name == name).unwrap().status.message
}

#[tokio::test]
async fn leaking_function_is_named_after_crash_of_operator() {
    let namespace = restricted_namespace().await;
    let requests = [serve(&namespace, "goroutine").await, serve(&namespace, "none").await];
    let monitor = |name: &str, leak: &str| {
        let gauges = json!({"port": 8080, "names": ["shop_open_carts"]});
        json!({"name": name, "interval": "1s", "podLeaks": {"selector": {"matchLabels": {"leak": leak}}, "gauges": gauges}})
    };
    let first = operator(&namespace);
    let spec = json!({
        // Without a limit, a stall of one second leaves 100 idle connections, which look like a leak in a run this short.
        "loads": [{"name": "shop", "rate": 200, "http": {"requests": requests, "maxInFlight": 16}}],
        "phases": [{"name": "serve", "steps": [{"name": "serve", "sleep": {"duration": "70s"}}]}],
        "monitors": [monitor("leaking", "goroutine"), monitor("healthy", "none")],
        "criteria": {"checks": [{"name": "carts", "metric": "monitors.healthy.gauges.shop_open_carts", "statistic": "Max", "max": 3}]},
    });
    namespace.create_run("leaks", spec).await;
    let is_inspected = |run: &SoakRun| {
        let monitors = run.status.iter().flat_map(soak_api::RunState::monitors);
        monitors.filter(|it| !it.inspections.is_empty()).count() == 2
    };
    namespace.wait_until("leaks", "stored its inspections", is_inspected).await;
    first.kill();
    let _second = operator(&namespace);
    let run = namespace.wait_until_finished("leaks").await;
    assert_eq!(phase(&run), RunPhase::Failed);
    let healthy = check(&run, "healthy/leaks");
    assert!(
        healthy
            .starts_with("no leak of goroutines, sockets, file descriptors, processes, threads, heap, shop_open_carts"),
        "{healthy}"
    );
    assert!(check(&run, "carts").contains(" is 3 "), "{}", check(&run, "carts"));

    let directory = std::env::temp_dir().join(&namespace.name);
    let output = plugin(&namespace, &["report", "leaks", "--output", &directory.to_string_lossy()]);
    let sentence = String::from_utf8_lossy(&output.stderr);
    assert!(
        sentence.contains("Pod goroutine leaks ") && sentence.contains(" in main.auditTrail (main.go:"),
        "{sentence}"
    );
    let page = std::fs::read_to_string(directory.join("report.html")).unwrap();
    assert!(
        page.contains(r#"href="profile-leaking-1-goroutines-last.pb.gz""#)
            && page.contains("forced collection in none")
    );
    let mut pprof = Command::new("go");
    pprof.args([
        "tool",
        "pprof",
        "-top",
        "-base",
        "profile-leaking-1-goroutines-first.pb.gz",
        "profile-leaking-1-goroutines-last.pb.gz",
    ]);
    let top = pprof.current_dir(&directory).output().unwrap();
    assert!(String::from_utf8_lossy(&top.stdout).contains("main.auditTrail"), "{top:?}");
    std::fs::remove_dir_all(directory).unwrap();

    wait_for("the end of the inspectors", || async {
        let pod = namespace.pods().get("none").await.ok()?;
        let has_stopper = pod.spec?.ephemeral_containers?.iter().any(|it| it.name.ends_with("-stop"));
        let have_ended = pod
            .status?
            .ephemeral_container_statuses?
            .into_iter()
            .all(|it| it.state.is_some_and(|it| it.terminated.is_some()));
        (has_stopper && have_ended).then_some(())
    })
    .await;
    namespace.delete().await;
}
