//! Runs `kubectl soak test`, or gives the output of `init` to `apply` and `wait`, as a user would.

use std::{
    fs,
    path::Path,
    process::{Command, Output},
    time::Instant,
};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kubectl::Kubectl;

/// Workload that gets a generated soak.
pub struct Subject<'a> {
    /// Namespace that is created for it, and deleted afterward.
    pub namespace: &'a str,
    pub manifests: &'a str,
    /// Name of the Deployment or StatefulSet.
    pub name: &'a str,
    pub start: Start,
    /// Options of that command.
    pub options: &'a [&'a str],
}

/// Command that generates a soak.
#[derive(Clone, Copy)]
pub enum Start {
    Init,
    Test,
}

/// Result of a generated soak.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Outcome {
    /// Exit code of `test` or `wait`.
    pub code: Option<i32>,
    pub verdict: String,
    pub seconds: u64,
    pub first_sentence: String,
    /// Whether the workload is ready again after the run, with the images that it had before.
    pub has_old_images: bool,
    /// Errors, gaps and warnings.
    #[serde(default)]
    pub findings: Vec<Finding>,
}

/// Part of a finding in a report.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Finding {
    pub id: String,
    pub fix: String,
}

impl Outcome {
    pub const fn has_succeeded(&self) -> bool {
        matches!(self.code, Some(0))
    }

    pub const fn has_failed(&self) -> bool {
        matches!(self.code, Some(3))
    }

    /// Returns whether the cluster has accepted the output of `init`, and the run has reached a verdict with it.
    pub const fn needs_no_edit(&self) -> bool {
        self.has_succeeded() || self.has_failed()
    }
}

impl Subject<'_> {
    /// Deploys and soaks the workload. The output and the report remain in `directory`.
    pub fn soak(&self, kubectl: &Kubectl, plugin: &Path, directory: &Path) -> Result<Outcome> {
        let Self { namespace, manifests, name, start, options } = *self;
        let delete = |wait| kubectl.run(&["delete", "namespace", namespace, "--ignore-not-found", wait]);
        delete("--wait=true")?;
        kubectl.run(&["create", "namespace", namespace])?;
        let inside = kubectl.with_namespace(namespace);
        inside.apply(manifests)?;
        let all = inside.run(&["get", "deployments,statefulsets", "--output=name"])?;
        all.lines().try_for_each(|object| inside.run(&["rollout", "status", object, "--timeout=3m"]).map(drop))?;
        let object = all.lines().find(|it| it.ends_with(&format!("/{name}")));
        let object = object.with_context(|| format!("the file has no workload with the name {name}"))?;
        let soak = |arguments: &[&str]| -> Result<Output> {
            let mut command = Command::new(plugin);
            command.args(arguments).args(["--namespace", namespace]).arg("--kubeconfig").arg(kubectl.kubeconfig());
            command.output().context("failed to start the plugin")
        };

        let images = || inside.run(&["get", object, "--output=jsonpath={.spec.template.spec.containers[*].image}"]);
        let old_images = images()?;
        _ = fs::remove_dir_all(directory);
        fs::create_dir_all(directory)?;
        let ending = ["--timeout=90m", "--report", &directory.to_string_lossy()];
        let started_at = Instant::now();
        let output = match start {
            Start::Test => soak(&[&["test", object, "--yes", "--allow-faults"], options, &ending].concat())?,
            Start::Init => {
                apply(kubectl, &soak(&[&["init", object], options].concat())?, &directory.join("soak.yaml"))?;
                soak(&[&["wait", name], &ending[..]].concat())?
            }
        };
        fs::write(directory.join("output.txt"), [output.stderr, output.stdout].concat())?;
        let (code, seconds) = (output.status.code(), started_at.elapsed().as_secs());

        let report: Value =
            serde_json::from_slice(&fs::read(directory.join("summary.json")).unwrap_or_default()).unwrap_or_default();
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let (verdict, first_sentence) = (text(&report["verdict"]["phase"]), text(&report["cause"]));
        eprintln!("  {namespace}: {verdict} after {seconds} s: {first_sentence}");
        let has_old_images =
            images()? == old_images && inside.run(&["rollout", "status", object, "--timeout=1m"]).is_ok();
        delete("--wait=false")?;
        let findings =
            ["findings", "warnings"].map(|list| Vec::deserialize(&report[list]).unwrap_or_default()).concat();
        Ok(Outcome { code, verdict, seconds, first_sentence, has_old_images, findings })
    }
}

/// Follows the hints of `init`, and keeps its manifest in a file.
fn apply(kubectl: &Kubectl, generated: &Output, file: &Path) -> Result<()> {
    let hints = String::from_utf8_lossy(&generated.stderr);
    ensure!(generated.status.success(), "kubectl soak init: {hints}");
    let label = hints.lines().find_map(|line| line.trim().strip_prefix("kubectl label "));
    let label = label.context("init printed no label")?.split(' ').take_while(|word| !word.is_empty());
    kubectl.run(&["label"].into_iter().chain(label).collect::<Vec<_>>())?;
    fs::write(file, &generated.stdout)?;
    kubectl.run(&["apply", "-f", &file.to_string_lossy()]).map(drop)
}
