//! A rollout that waits for the verdict of a run, with the source-controller and the kustomize-controller of Flux.

use std::{
    env, fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
};

use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use serde_json::{Value, json};

use super::{kubectl, wait_for_crds};
use crate::support::{
    Namespace, Operator, kubeconfig,
    process::{Server, free_port},
    script, wait_for,
};
use soak_api::checkpoint::RunPhase;

fn git(directory: &Path, arguments: &[&str]) {
    let author = ["-c", "user.name=Test", "-c", "user.email=test@example.com"];
    assert!(Command::new("git").current_dir(directory).args(author).args(arguments).status().unwrap().success());
}

/// Creates a repository in `directory/shop`, and serves it. Returns its URL.
fn serve_repository(directory: &Path) -> (Server, String) {
    let backend = directory.join("cgi-bin/git");
    fs::create_dir_all(backend.parent().unwrap()).unwrap();
    fs::write(&backend, "#!/bin/sh\nexec git http-backend\n").unwrap();
    fs::set_permissions(&backend, fs::Permissions::from_mode(0o755)).unwrap();
    git(directory, &["init", "--quiet", "--initial-branch=main", "shop"]);
    let address = format!("127.0.0.1:{}", free_port());
    let mut command = Command::new("busybox");
    command.args(["httpd", "-f", "-p", &address, "-h"]).arg(directory);
    let server = Server::spawn(command.env("GIT_PROJECT_ROOT", directory).env("GIT_HTTP_EXPORT_ALL", "1"));
    (server, format!("http://{address}/cgi-bin/git/shop"))
}

/// Commits a version: its run, whose pod exits with this code, and its release.
fn commit(repository: &Path, version: &str, exit_code: u8) {
    let steps = json!([{"name": "test", "pod": script(&format!("sleep 5; exit {exit_code}"))}]);
    let spec = json!({"serviceAccountName": "soak", "cycles": 1, "rerunToken": version, "phases": [{"name": "work", "steps": steps}]});
    let run = json!({"apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "gate"}, "spec": spec});
    let release =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "release"}, "data": {"version": version}});
    for (directory, object) in [("soak", run), ("production", release)] {
        fs::create_dir_all(repository.join(directory)).unwrap();
        fs::write(repository.join(directory).join("object.yaml"), serde_yaml_ng::to_string(&object).unwrap()).unwrap();
    }
    git(repository, &["add", "."]);
    git(repository, &["commit", "--quiet", "--message", version]);
}

fn start_controller(variable: &str, namespace: &Namespace, arguments: &[String]) -> Server {
    Server::start(variable, |command| {
        command.args(["--watch-all-namespaces=false", "--metrics-addr=0", "--health-addr=0", "--log-level=error"]);
        command.args(arguments).env("KUBECONFIG", kubeconfig()).env("RUNTIME_NAMESPACE", &namespace.name)
    })
}

/// Creates the source, the Kustomization that this project ships, and one that depends on it.
async fn create_pipeline(namespace: &Namespace, url: &str, directory: &Path) {
    let spec = json!({"url": url, "ref": {"branch": "main"}, "interval": "2s"});
    let source = json!({"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "GitRepository", "metadata": {"name": "flux-system"}, "spec": spec});
    let file = directory.join("source.json");
    fs::write(&file, source.to_string()).unwrap();
    kubectl(namespace, &["apply", "--filename", file.to_str().unwrap()]);
    let mut soak: Value = serde_yaml_ng::from_str(include_str!("../../../integrations/flux/soak.yaml")).unwrap();
    (soak["metadata"]["namespace"], soak["spec"]["targetNamespace"]) = (json!(namespace.name), json!(namespace.name));
    let spec = json!({
        "sourceRef": soak["spec"]["sourceRef"], "path": "./production", "interval": "10m", "prune": true,
        "targetNamespace": namespace.name, "dependsOn": [{"name": "soak"}],
    });
    namespace.apply(json!({"apiVersion": soak["apiVersion"], "kind": "Kustomization", "metadata": {"name": "production"}, "spec": spec})).await;
    namespace.apply(soak).await;
}

#[tokio::test]
#[ignore = "needs Flux"]
async fn commit_starts_run_whose_verdict_gates_next_kustomization() {
    let namespace = Namespace::create("flux").await;
    for crds in env::split_paths(&env::var_os("SOAK_TEST_FLUX_CRDS").unwrap()) {
        kubectl(&namespace, &["apply", "--server-side", "--filename", crds.to_str().unwrap()]);
    }
    wait_for_crds(&namespace).await;
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(&namespace.name);
    let ((_git, url), repository) = (serve_repository(&directory), directory.join("shop"));
    let address = format!("127.0.0.1:{}", free_port());
    let storage = [("path", directory.join("artifacts").to_str().unwrap()), ("addr", &address), ("adv-addr", &address)]
        .map(|(name, value)| format!("--storage-{name}={value}"));
    fs::create_dir_all(directory.join("artifacts")).unwrap();
    let _source = start_controller("SOAK_TEST_FLUX_SOURCE", &namespace, &storage);
    let _kustomize = start_controller("SOAK_TEST_FLUX_KUSTOMIZE", &namespace, &["--requeue-dependency=1s".into()]);
    let _operator = Operator::start(&namespace);

    let maps: Api<ConfigMap> = Api::namespaced(namespace.client.clone(), &namespace.name);
    let released = async || maps.get_opt("release").await.unwrap()?.data?.remove("version");
    let verdict = async || namespace.runs().get("gate").await.unwrap().status.map(|it| (it.rerun_token, it.phase));
    let check_release = async |version: &str| {
        wait_for("the release", || async { released().await.filter(|it| it == version) }).await;
        assert_eq!(verdict().await, Some((Some(version.to_owned()), RunPhase::Succeeded)), "the release came first");
    };
    commit(&repository, "good", 0);
    create_pipeline(&namespace, &url, &directory).await;
    check_release("good").await;

    commit(&repository, "bad", 1);
    kubectl(&namespace, &["wait", "kustomization/soak", "--for=condition=Ready=False", "--timeout=5m"]);
    assert_eq!(verdict().await, Some((Some("bad".to_owned()), RunPhase::Failed)));
    tokio::time::sleep(std::time::Duration::from_secs(3)).await;
    assert_eq!(released().await.as_deref(), Some("good"));

    commit(&repository, "fixed", 0);
    check_release("fixed").await;
    kubectl(&namespace, &["delete", "kustomizations,gitrepositories", "--all"]);
    namespace.delete().await;
}
