//! `kubectl soak test`, from its refusals to its verdicts.

use std::{
    fs::{self, File},
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use k8s_openapi::api::{core::v1::ServiceAccount, rbac::v1::Role};
use kube::{Api, ResourceExt, api::ListParams};

use super::{create_secret, directory, workload};
use crate::support::{Namespace, Operator, is_running, kubeconfig, operator_image, plugin_path, wait_for};
use soak_api::SoakRun;

/// Call of the plugin from a directory outside of the checkout.
struct Test {
    process: Child,
    errors: PathBuf,
}

impl Test {
    fn start(namespace: &Namespace, name: &str, arguments: &[&str]) -> Self {
        let errors = directory(namespace).join(format!("{name}.log"));
        // The tests themselves can run under `nohup`.
        let mut command = Command::new("env");
        command
            .arg("--default-signal=HUP")
            .arg(plugin_path())
            .arg("test")
            .args(arguments)
            .args(["--namespace", &namespace.name, "--kubeconfig"])
            .arg(kubeconfig());
        command.arg("--report").arg(directory(namespace).join(name)).current_dir("/");
        let process = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(&errors).unwrap()).spawn();
        Self { process: process.unwrap(), errors }
    }

    /// Closes its terminal.
    fn interrupt(&self) {
        assert!(Command::new("kill").arg("-HUP").arg(self.process.id().to_string()).status().unwrap().success());
    }

    /// Checks the exit code, and that the standard error has a text. Returns the last line.
    async fn expect(mut self, code: i32, text: &str) -> String {
        let status = tokio::task::spawn_blocking(move || self.process.wait().unwrap()).await.unwrap();
        let errors = fs::read_to_string(&self.errors).unwrap();
        assert!(status.code() == Some(code) && errors.contains(text), "{status}: {errors}");
        errors.lines().last().unwrap().to_owned()
    }
}

async fn runs(namespace: &Namespace) -> Vec<SoakRun> {
    let api = Api::<SoakRun>::namespaced(namespace.client.clone(), &namespace.name);
    api.list(&ListParams::default().labels("soak.dev/test")).await.unwrap().items
}

async fn count_roles(namespace: &Namespace) -> usize {
    let (client, own) = (namespace.client.clone(), ListParams::default().labels("soak.dev/test"));
    let roles = Api::<Role>::namespaced(client.clone(), &namespace.name).list(&own).await.unwrap().items.len();
    roles + Api::<ServiceAccount>::namespaced(client, &namespace.name).list(&own).await.unwrap().items.len()
}

async fn wait_for_step(namespace: &Namespace, step: &str) -> String {
    let find = || async { runs(namespace).await.iter().find(|run| is_running(run, step)).map(ResourceExt::name_any) };
    wait_for("the step", find).await
}

fn start_operator(namespace: &Namespace) -> Operator {
    Operator::start_in_namespace(namespace, "soak-system", &["--helper-image", &operator_image()])
}

const IDLE: &str = "trap exit TERM; sleep 999 & wait";

#[tokio::test]
async fn test_needs_consent_label_and_operator_and_then_succeeds_alone() {
    let namespace = Namespace::create("test").await;
    create_secret(&namespace).await;
    namespace.apply(workload("Deployment", "shop", IDLE)).await;
    let test = |name, more: &[&str]| Test::start(&namespace, name, &[&["deploy/shop", "--duration=2m"], more].concat());
    test("alone", &["--yes", "--allow-faults"]).expect(1, "no operator works for namespace").await;
    let _operator = start_operator(&namespace);
    test("unasked", &["--allow-faults"]).expect(2, &format!("namespace {}.", namespace.name)).await;
    test("unlabeled", &["--yes"]).expect(1, &format!("Fix: kubectl label namespace {}", namespace.name)).await;
    assert_eq!((runs(&namespace).await.len(), count_roles(&namespace).await), (0, 0));

    let first = test("first", &["--yes", "--allow-faults"]);
    let name = wait_for_step(&namespace, "serve").await;
    let second = test("second", &[]);
    let verdict = first.expect(0, "  ok       kill").await;
    assert!(verdict.starts_with("Succeeded: "), "{verdict}");
    second.expect(2, &format!("Waiting for the test {name} of Deployment shop")).await;
    assert!(directory(&namespace).join("first/report.html").exists());
    assert_eq!((runs(&namespace).await.len(), count_roles(&namespace).await), (1, 0));
    namespace.delete().await;
}

#[tokio::test]
async fn rare_interrupt_aborts_and_next_test_fails_at_its_first_finding() {
    let namespace = Namespace::create("test-interrupt").await;
    let _operator = start_operator(&namespace);
    create_secret(&namespace).await;
    namespace.apply(workload("Deployment", "shop", IDLE)).await;
    let interrupted = Test::start(&namespace, "interrupted", &["deploy/shop", "-y", "--allow-faults"]);
    wait_for_step(&namespace, "serve").await;
    interrupted.interrupt();
    assert!(interrupted.expect(4, "Aborting the run").await.starts_with("Aborted: "));

    let panics = "trap exit TERM; while true; do echo 'panic: no more money'; sleep 1; done";
    namespace.apply(workload("Deployment", "shop", panics)).await;
    let failing = Test::start(&namespace, "failing", &["deploy/shop", "-y", "--fail-fast", "--timeout=15m"]);
    let verdict = failing.expect(3, "no more money").await;
    assert!(verdict.starts_with("Failed: 1 error in "), "{verdict}");
    let output = fs::read_to_string(directory(&namespace).join("failing.log")).unwrap();
    assert!(output.matches("no more money").count() == 1 && output.contains("Allow: --ignore-log"), "{output}");
    assert_eq!((runs(&namespace).await.len(), count_roles(&namespace).await), (2, 0));
    namespace.delete().await;
}
