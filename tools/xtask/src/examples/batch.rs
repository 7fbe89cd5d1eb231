//! Generated soaks that run a few at a time. Each keeps its result, so that a benchmark can continue after an interruption.

use std::{
    fs,
    num::NonZeroUsize,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::Result;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::{
    generated_soak::{Outcome, Start, Subject},
    pace::Pace,
};
use crate::{
    background::Background, cluster::Running, images::operator_image, kubectl::Kubectl, operator::Operator, workspace,
};

/// Directory of the recordings that `cargo xtask replay` judges.
pub const RECORDINGS: &str = "tests/recordings";
/// Namespace and service account of the helpers on nodes, which crash containers.
const HELPERS: &str = "bench-helpers";
const STAGGER: Duration = Duration::from_secs(45);
/// The most expensive workloads need 0.8 cores with their load, and the containers of faults need more later.
const IDLE_CORES: f64 = 1.1;
/// The same for soaks with a low rate.
const LIGHT_STAGGER: Duration = Duration::from_secs(25);
const LIGHT_IDLE_CORES: f64 = 0.5;

/// Options of the benchmarks with generated soaks.
#[derive(Clone, Copy, clap::Args)]
pub struct Settings {
    /// Maximum number of soaks at the same time in `bugs`, `incidents`, `release` and `first-soak --faults`. The next one also waits for idle CPU.
    #[arg(long, default_value = "3")]
    at_once: NonZeroUsize,
    /// Use the operator of the released image in `bugs`, `incidents`, `release` and `first-soak`. Its build takes longer, but its loads need less CPU.
    #[arg(long)]
    released: bool,
    /// Number of requests per second in `bugs` and `incidents`, in place of the default of the test. More soaks then fit on the machine.
    #[arg(long)]
    rate: Option<u32>,
    /// End each soak of `bugs` or `incidents` at its first error.
    #[arg(long, conflicts_with = "record")]
    fail_fast: bool,
    /// Record each soak of `bugs` or `incidents` in tests/recordings, for `cargo xtask replay`.
    #[arg(long)]
    pub record: bool,
}

impl Settings {
    pub(super) const fn pace(self) -> Pace {
        if self.rate.is_some() {
            return Pace { at_once: self.at_once, stagger: LIGHT_STAGGER, idle_cores: LIGHT_IDLE_CORES };
        }
        Pace { at_once: self.at_once, stagger: STAGGER, idle_cores: IDLE_CORES }
    }

    fn operator(self) -> Result<PathBuf> {
        if self.released { workspace::released_operator() } else { workspace::binary("soak-operator") }
    }

    /// Loads the image for helpers and workers, and starts the operator.
    pub(super) fn start_operator(self, cluster: &Running, kubectl: &Kubectl, directory: &Path) -> Result<Operator> {
        let image = if self.released { operator_image::released()? } else { operator_image::for_tests()? };
        cluster.load_image(&image)?;
        kubectl.apply(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": HELPERS}}).to_string())?;
        let metadata = json!({"name": HELPERS, "namespace": HELPERS});
        kubectl.apply(&json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}).to_string())?;
        let role = json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"});
        let binding = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": metadata,
            "roleRef": role, "subjects": [{"kind": "ServiceAccount", "name": HELPERS, "namespace": HELPERS}],
        });
        kubectl.apply(&binding.to_string())?;
        let options = [
            operator_image::option(),
            format!("--node-helper-namespace={HELPERS}"),
            format!("--node-helper-service-account={HELPERS}"),
        ];
        Operator::start_binary(&self.operator()?, kubectl, &directory.join("operator.log"), &options)
    }
}

/// One soak of a benchmark.
pub trait Case: Sync {
    const START: Start = Start::Init;

    fn name(&self) -> String;

    /// Loads the images of the workload.
    fn prepare(&self, cluster: &Running) -> Result<()>;

    fn manifests(&self) -> Result<String>;

    /// Returns the name of the workload, and the options of the command.
    fn arguments(&self) -> (&str, Vec<String>);
}

/// Cluster and tools for the soaks of a benchmark.
pub struct Batch<'a> {
    name: &'a str,
    cluster: &'a Running,
    settings: Settings,
    kubectl: Kubectl,
    plugin: PathBuf,
    recorder: Option<PathBuf>,
    directory: PathBuf,
    /// Name of the file with a result. It depends on the programs and the rate, so that a result of other code never counts.
    result_file: String,
}

impl<'a> Batch<'a> {
    pub fn new(name: &'a str, cluster: &'a Running, settings: Settings) -> Result<Self> {
        let (operator, plugin) = (settings.operator()?, workspace::binary("kubectl-soak")?);
        let digest = Sha256::new().chain_update(fs::read(operator)?).chain_update(fs::read(&plugin)?).finalize();
        Ok(Self {
            name,
            cluster,
            settings,
            kubectl: Kubectl::new(&cluster.kubectl, &cluster.kubeconfig),
            plugin,
            recorder: settings.record.then(|| workspace::binary("soak-replay")).transpose()?,
            directory: workspace::target().join(format!("bench-{name}")),
            result_file: format!("result-{}-{}.json", hex::encode(&digest[..6]), settings.rate.unwrap_or(0)),
        })
    }

    /// Returns the result that the same programs have had.
    pub fn read_result(&self, case: &impl Case) -> Option<Outcome> {
        serde_json::from_slice(&fs::read(self.directory.join(case.name()).join(&self.result_file)).ok()?).ok()
    }

    /// Returns whether the same programs have reached a verdict. An aborted or inconclusive run is repeated.
    pub fn is_done(&self, case: &impl Case) -> bool {
        let has_recording = self.recorder.is_none() || recording(case).exists();
        has_recording && self.read_result(case).is_some_and(|outcome| outcome.has_succeeded() || outcome.has_failed())
    }

    /// Soaks some cases at a time. An error in one of them doesn't stop the others.
    pub fn soak_all(&self, cases: &[impl Case]) -> Result<()> {
        if cases.is_empty() {
            return Ok(());
        }
        // All images come first, because a build would starve the pods of a soak.
        cases.iter().try_for_each(|case| case.prepare(self.cluster))?;
        let operator = self.settings.start_operator(self.cluster, &self.kubectl, &self.directory)?;
        let _preference = self.cluster.prefer_pods()?;
        let results = self.settings.pace().run(cases, |case| self.soak(case));
        operator.stop()?;
        eprintln!("  reports: {}", self.directory.join("NAME/report.html").display());
        results.into_iter().collect()
    }

    fn soak<C: Case>(&self, case: &C) -> Result<()> {
        let (name, mut options) = case.arguments();
        options.extend(self.settings.rate.map(|rate| format!("--rate={rate}")));
        options.extend(self.settings.fail_fast.then(|| "--fail-fast".into()));
        let subject = Subject {
            namespace: &format!("{}-{}", self.name, case.name()),
            manifests: &case.manifests()?,
            name,
            start: C::START,
            options: &options.iter().map(String::as_str).collect::<Vec<_>>(),
        };
        let directory = self.directory.join(case.name());
        let record = |recorder: &PathBuf| {
            let mut command = Command::new(recorder);
            command
                .args(["record", "--namespace", subject.namespace])
                .arg("--kubeconfig")
                .arg(self.kubectl.kubeconfig());
            Background::start(command.arg("--output").arg(recording(case)))
        };
        // The recorder would take the run of an interrupted call for its own.
        self.kubectl.run(&["delete", "namespace", subject.namespace, "--ignore-not-found"])?;
        let recorder = self.recorder.as_ref().map(record).transpose()?;
        let outcome = subject.soak(&self.kubectl, &self.plugin, &directory)?;
        // A run without a verdict may still be active.
        if !outcome.verdict.is_empty() {
            recorder.map(Background::wait).transpose()?;
        }
        Ok(fs::write(directory.join(&self.result_file), serde_json::to_vec(&outcome)?)?)
    }
}

fn recording(case: &impl Case) -> PathBuf {
    workspace::root().join(RECORDINGS).join(format!("{}.json.gz", case.name()))
}

/// Loads an image and removes its archive, because those of a benchmark can have several gigabytes.
pub fn load_once(cluster: &Running, image: &Path) -> Result<()> {
    cluster.load_image(image)?;
    Ok(fs::remove_file(image)?)
}
