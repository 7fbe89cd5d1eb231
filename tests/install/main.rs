//! Installs the chart on a real cluster. `tests/offline/chart.rs` checks the rendered manifests.
#![allow(clippy::unwrap_used, clippy::panic)]

mod developer;
#[path = "../support/mod.rs"]
mod support;

use std::{
    env,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use k8s_openapi::{
    api::{
        apps::v1::Deployment,
        coordination::v1::Lease,
        core::v1::{ConfigMap, Pod},
    },
    apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition,
};
use kube::{
    Api, Client, Discovery, ResourceExt,
    api::{DynamicObject, ListParams, PostParams},
    discovery::{Scope, verbs},
};
use serde_json::json;

use soak_api::{FailureInjection, checkpoint::RunPhase, status::injection::InjectionPhase};
use support::{Namespace, kubeconfig, operator_image, script, wait_for};

/// Returns a path in the checkout.
fn checkout(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

fn helm_program() -> PathBuf {
    let helm = env::var_os("SOAK_TEST_HELM").map_or_else(|| PathBuf::from("/tmp/bin/helm"), PathBuf::from);
    assert!(helm.exists(), "{} does not exist: set SOAK_TEST_HELM to the path of Helm 3 or later", helm.display());
    helm
}

/// Runs Helm and returns its output. Panics if Helm fails.
async fn helm(arguments: &[&str]) -> String {
    succeeded(&format!("helm {}", arguments.join(" ")), &try_helm(arguments).await)
}

async fn try_helm(arguments: &[&str]) -> Output {
    let mut command = Command::new(helm_program());
    command.args(arguments).env("KUBECONFIG", kubeconfig());
    tokio::task::spawn_blocking(move || command.output()).await.unwrap().unwrap()
}

fn succeeded(command: &str, output: &Output) -> String {
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{command} failed with {}:\n{out}{err}", output.status);
    out.into_owned()
}

/// Returns all objects with the label of the release, as `Kind namespace/name`.
async fn objects_of_release(client: &Client, release: &str) -> Vec<String> {
    let discovery = Discovery::new(client.clone()).run().await.unwrap();
    let selector = ListParams::default().labels(&format!("app.kubernetes.io/instance={release}"));
    let mut found = Vec::new();
    for (resource, capabilities) in discovery.groups().flat_map(kube::discovery::ApiGroup::recommended_resources) {
        // Kinds without `delete`, such as metrics, don't belong to a release.
        if !capabilities.supports_operation(verbs::LIST) || !capabilities.supports_operation(verbs::DELETE) {
            continue;
        }
        let api: Api<DynamicObject> = Api::all_with(client.clone(), &resource);
        let namespaced = capabilities.scope == Scope::Namespaced;
        // Another test can delete a CRD while this test lists its objects.
        for object in api.list(&selector).await.map_or_default(|list| list.items) {
            let namespace = if namespaced { object.namespace().unwrap_or_default() } else { String::new() };
            found.push(format!("{} {namespace}/{}", resource.kind, object.name_any()));
        }
    }
    found
}

/// Returns chart values for an operator that uses the loaded image and watches one namespace.
fn values(image: &str, tenant: &str) -> Vec<String> {
    let (repository, tag) = image.rsplit_once(':').expect("SOAK_TEST_IMAGE has a tag");
    [
        &format!("image.repository={repository}"),
        &format!("image.tag={tag}"),
        "image.pullPolicy=Never",
        // Other tests share the cluster with its CRDs and its roles for users.
        &format!("watchNamespace={tenant}"),
        "rbac.createAggregateRoles=false",
        "crds.install=false",
    ]
    .into_iter()
    .flat_map(|value| ["--set".to_owned(), value.to_owned()])
    .collect()
}

fn injections(namespace: &Namespace) -> Api<FailureInjection> {
    Api::namespaced(namespace.client.clone(), &namespace.name)
}

/// Changes a new ConfigMap by an injection, and returns the ConfigMap as it was before.
async fn inject_for_one_hour(namespace: &Namespace) -> ConfigMap {
    let allowed = json!({"name": namespace.name, "labels": {"soak.dev/injection": "allowed"}});
    namespace.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": allowed})).await;
    let verbs = ["get", "list", "watch", "patch"];
    namespace.allow("inject", json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": verbs}])).await;
    let settings =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"mode": "good"}});
    let settings = namespace.apply(settings).await;
    let injection = json!({
        "apiVersion": "soak.dev/v1alpha1", "kind": "FailureInjection", "metadata": {"name": "active"},
        "spec": {
            "serviceAccountName": "soak", "duration": "1h",
            "target": {"apiVersion": "v1", "kind": "ConfigMap", "name": "settings"},
            "patch": {"patch": {"data": {"mode": "bad"}}},
        },
    });
    let api = injections(namespace);
    api.create(&PostParams::default(), &serde_json::from_value(injection).unwrap()).await.unwrap();
    wait_for("the fault", || async {
        let phase = api.get("active").await.ok()?.status?.phase;
        (phase == InjectionPhase::Injected).then_some(())
    })
    .await;
    serde_json::from_value(settings).unwrap()
}

/// Checks that a run with a running pod continues after an upgrade, and repeats no step.
async fn assert_run_survives(namespace: &Namespace, upgrade: impl Future<Output = ()>) {
    let gate = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "upgraded"});
    let steps = json!([
        {"name": "load", "background": true, "timeout": "20m", "pod": script("trap 'exit 0' TERM; while true; do sleep 0.1; done")},
        {"name": "gate", "timeout": "20m", "wait": {"objectRef": gate, "successCondition": "has(object.metadata)"}},
    ]);
    namespace.create_run("survivor", json!({"phases": [{"name": "work", "steps": steps}]})).await;
    let before = namespace.wait_until("survivor", "started its pod", |run| support::is_running(run, "load")).await;
    upgrade.await;
    assert_eq!(support::phase(&namespace.runs().get("survivor").await.unwrap()), RunPhase::Running);
    namespace.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "upgraded"}})).await;
    let after = namespace.wait_until_finished("survivor").await;
    assert_eq!(support::phase(&after), RunPhase::Succeeded, "{:#?}", after.status);
    let record = &namespace.records(&after, "cycle").await[0];
    assert_eq!(
        record["phases"][0]["steps"][0]["pod"],
        json!(support::step(&before, "load").unwrap().pod),
        "{record:#}"
    );
}

/// Checks that an upgrade can't abandon an active fault, or start a second operator while the first one runs without a lease.
async fn assert_harmful_upgrades_are_rejected(upgrade: &[&str]) {
    for change in [
        "--set=watchNamespace=default",
        "--set=leaderElection.enabled=true",
        "--set=serviceAccount.name=other",
        "--set=fullnameOverride=other",
        "--set=rbac.create=false",
    ] {
        let output = try_helm(&[upgrade, &[change]].concat()).await;
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains("/active is active"), "{change}: {error}");
    }
}

async fn assert_ttl_of_gitops_is_rejected(namespace: &Namespace) {
    let create = async |manager: &str, ttl: Option<&str>, annotation: &str| {
        let run = json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "ttl", "annotations": {annotation: "PostSync"}},
            "spec": {"serviceAccountName": "soak", "templateRef": {"name": "t"}, "ttlAfterFinished": ttl},
        });
        let options = PostParams { dry_run: true, field_manager: Some(manager.into()) };
        namespace.runs().create(&options, &serde_json::from_value(run).unwrap()).await.map(drop)
    };
    for manager in ["argocd-controller", "kustomize-controller"] {
        let error = wait_for("the policy", || async { create(manager, Some("1h"), "other").await.err() }).await;
        assert!(error.to_string().contains("spec.ttlAfterFinished: must be unset"), "{error}");
    }
    create("argocd-controller", Some("1h"), "argocd.argoproj.io/hook").await.unwrap();
    create("argocd-controller", None, "other").await.unwrap();
    create("kubectl", Some("1h"), "other").await.unwrap();
}

#[tokio::test]
async fn installed_chart_executes_runs_and_uninstall_removes_everything() {
    let image = operator_image();
    let system = Namespace::create("chart").await;
    let tenant = Namespace::create("chart-tenant").await;
    let release = system.name.as_str();
    let values = values(&image, &tenant.name);
    let mut arguments = vec!["install", release, "", "--namespace", release, "--wait", "--timeout", "90s"];
    let chart = checkout("charts/soak-operator").display().to_string();
    arguments[2] = &chart;
    arguments.extend(values.iter().map(String::as_str));
    helm(&arguments).await;

    let deployments: Api<Deployment> = Api::namespaced(system.client.clone(), release);
    let deployment = deployments.list(&ListParams::default()).await.unwrap().items.remove(0);
    assert_eq!(deployment.status.unwrap().ready_replicas, Some(1));
    let pods: Api<Pod> = Api::namespaced(system.client.clone(), release);
    let pod = pods.list(&ListParams::default()).await.unwrap().items.remove(0);
    let pod_name = pod.name_any();
    let spec = pod.spec.unwrap();
    assert_eq!(spec.security_context.unwrap().run_as_non_root, Some(true));
    assert_eq!(spec.containers[0].security_context.as_ref().unwrap().read_only_root_filesystem, Some(true));
    let leases: Api<Lease> = Api::namespaced(system.client.clone(), release);
    let lease = format!("soak-operator-{}", tenant.name);
    let holder = wait_for("the lease", || async { leases.get(&lease).await.ok()?.spec?.holder_identity }).await;
    assert_eq!(holder, pod_name);

    let step = |text: &str| json!([{"name": "one", "pod": script(text)}]);
    tenant
        .create_run("good", json!({
            "cycles": 2,
            "setup": step("true"),
            "phases": [{"name": "work", "steps": [
                {"name": "load", "background": true, "pod": script("trap 'exit 0' TERM; while true; do sleep 0.1; done")},
                {"name": "say", "pod": script("echo '{\"answer\": 42}' > /dev/termination-log")},
            ]}],
            "cleanup": step("true"),
        }))
        .await;
    tenant.create_run("bad", json!({"phases": [{"name": "work", "steps": step("exit 3")}]})).await;
    // The operator ignores runs in other namespaces.
    system.create_run("elsewhere", json!({"phases": [{"name": "work", "steps": step("true")}]})).await;
    let good = tenant.wait_until_finished("good").await;
    let status = good.status.as_ref().unwrap();
    assert_eq!((status.phase, status.cycles.succeeded), (RunPhase::Succeeded, 2), "{status:#?}");
    let record = &tenant.records(&good, "cycle").await[0];
    assert_eq!(record["phases"][0]["steps"][1]["outputs"]["answer"], 42, "{record:#}");
    assert_eq!(tenant.wait_until_finished("bad").await.status.unwrap().phase, RunPhase::Failed);
    assert!(system.runs().get("elsewhere").await.unwrap().status.is_none());

    // The permissions from the chart were sufficient.
    let log = pods.logs(&pod_name, &kube::api::LogParams::default()).await.unwrap();
    assert!(!log.to_lowercase().contains("forbidden"), "{log}");
    tenant.runs().delete("good", &kube::api::DeleteParams::background()).await.unwrap();
    wait_for("the deletion of the run", || async { tenant.runs().get_opt("good").await.ok()?.is_none().then_some(()) })
        .await;

    // The API server has added its defaults to the update strategy of the stored Deployment.
    arguments[0] = "upgrade";
    arguments.push("--set=leaderElection.enabled=false");
    let settings = inject_for_one_hour(&tenant).await;
    assert_run_survives(&tenant, async {
        helm(&arguments).await;
        wait_for("the end of the old pod", || async { pods.get_opt(&pod_name).await.ok()?.is_none().then_some(()) })
            .await;
    })
    .await;
    assert_eq!(injections(&tenant).get("active").await.unwrap().status.unwrap().phase, InjectionPhase::Injected);
    assert_harmful_upgrades_are_rejected(&arguments).await;
    assert_ttl_of_gitops_is_rejected(&tenant).await;

    tenant
        .create_run(
            "endless",
            json!({"phases": [{"name": "work", "steps": [{"name": "wait", "sleep": {"duration": "1h"}}]}]}),
        )
        .await;
    tenant
        .wait_until("endless", "started", |run| run.status.as_ref().is_some_and(|it| it.phase == RunPhase::Running))
        .await;
    assert!(objects_of_release(&system.client, release).await.len() > 8);
    helm(&["uninstall", release, "--namespace", release, "--wait", "--timeout", "90s"]).await;
    wait_for("the deletion of all objects of the release", || async {
        objects_of_release(&system.client, release).await.is_empty().then_some(())
    })
    .await;
    let maps: Api<ConfigMap> = Api::namespaced(tenant.client.clone(), &tenant.name);
    assert_eq!(maps.get("settings").await.unwrap().data, settings.data, "the fault is reverted");
    let injection = injections(&tenant).get("active").await.unwrap();
    assert_eq!(
        (injection.finalizers(), injection.status.as_ref().unwrap().phase),
        (&[][..], InjectionPhase::Recovered)
    );
    let run = tenant.runs().get("endless").await.unwrap();
    assert_eq!((run.finalizers(), run.status.as_ref().unwrap().phase), (&[][..], RunPhase::Aborted));
    let crds: Api<CustomResourceDefinition> = Api::all(system.client.clone());
    assert!(crds.get_opt("soakruns.soak.dev").await.unwrap().is_some(), "the release does not own the CRD");
    tenant.delete().await;
    system.delete().await;
}

#[tokio::test]
async fn server_accepts_all_chart_objects() {
    let namespace = Namespace::create("chart").await;
    let chart = checkout("charts/soak-operator").display().to_string();
    let values = [
        "--set=replicaCount=2",
        "--set=crds.install=false",
        "--set=rbac.createAggregateRoles=false",
        "--set=metrics.service.annotations.a=b",
        "--set=podAnnotations.a=b",
        "--set=nodeSelector.a=b",
        "--set=priorityClassName=x",
    ];
    let mut arguments = vec!["install", &namespace.name, &chart, "--namespace", &namespace.name, "--dry-run=server"];
    arguments.extend(values);
    let text = helm(&arguments).await;
    assert!(text.contains("kind: PodDisruptionBudget") && text.contains("- abort-all"), "{text}");
    namespace.delete().await;
}
