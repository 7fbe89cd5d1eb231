//! The example `web-service`: loads, watches and operates a web service, and verifies that the runs find planted defects.

mod figures;
mod images;
mod install;
mod run;
mod scenarios;

use std::{fs, path::PathBuf, time::Instant};

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::{
    cluster::Running,
    examples::example::{ShortForm, text},
    images::operator_image,
    kubectl::Kubectl,
    operator::Operator,
    plugin::Plugin,
    workspace,
};
use figures::Outcome;
use run::Run;
use scenarios::Scenario;

pub use images::load_core as load_core_images;

pub use images::postgres as postgres_image;

/// Name of the example, its directory and its namespace.
pub const NAME: &str = "web-service";
/// Namespace and service account of the node helpers.
const HELPERS: &str = "web-service-helpers";

/// Installed example.
struct Session {
    /// kubectl without a namespace.
    cluster: Kubectl,
    kubectl: Kubectl,
    plugin: Plugin,
    /// Directory with the object store of the runs, their reports and the operator's log.
    output: PathBuf,
    fast: bool,
}

/// Executes all scenarios or one of them, and prints the results as JSON.
///
/// # Errors
///
/// Returns an error if a scenario does not have the expected result.
pub fn run(cluster: &Running, scenario: Option<&str>, fast: bool) -> Result<()> {
    let scenarios = scenarios::select(scenario)?;
    if scenarios.iter().any(|scenario| scenario.name == scenarios::JOURNEYS) {
        images::load_browser(cluster)?;
    }
    let session = Session::install(cluster, fast)?;
    let operator = session.start_operator()?;
    let outcomes = scenarios.into_iter().map(|scenario| session.execute(scenario)).collect::<Result<Vec<_>>>()?;
    let faults_left = session.count_faults()?;
    operator.stop()?;
    eprintln!("Reports: {}", session.output.join("SCENARIO/report.html").display());
    println!("{}", figures::summarize(&outcomes, faults_left));
    let unexpected: Vec<&str> = outcomes.iter().filter(|it| !it.is_expected).map(|it| it.scenario.name).collect();
    ensure!(unexpected.is_empty(), "scenarios with an unexpected result: {}", unexpected.join(", "));
    ensure!(faults_left == 0, "{faults_left} faults remain");
    Ok(())
}

/// Installs the example, and returns its soak at the scale of 2 cores.
pub fn short_form(cluster: &Running) -> Result<ShortForm> {
    let session = Session::install(cluster, true)?;
    session.seed()?;
    Ok(ShortForm::new(session.manifest("soak")?, move || session.count_faults()))
}

fn directory() -> PathBuf {
    workspace::root().join("examples").join(NAME)
}

impl Session {
    fn install(cluster: &Running, fast: bool) -> Result<Self> {
        let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
        let output = workspace::target().join("examples").join(NAME);
        let session = Self {
            kubectl: kubectl.with_namespace(NAME),
            plugin: Plugin::build(&kubectl, &output.join("store"))?,
            cluster: kubectl,
            output,
            fast,
        };
        eprintln!("building the images");
        images::load(cluster)?;
        install::install(&session)?;
        Ok(session)
    }

    /// Stores the documents that the scenarios expect.
    fn seed(&self) -> Result<()> {
        self.kubectl.run(&["exec", "deployment/chunker-baseline", "--", "python3", "-m", "operations.seed"]).map(drop)
    }

    fn start_operator(&self) -> Result<Operator> {
        fs::create_dir_all(self.store())?;
        let options = [
            format!("--watch-namespace={NAME}"),
            format!("--helper-image={}", operator_image::REFERENCE),
            format!("--node-helper-namespace={HELPERS}"),
            format!("--node-helper-service-account={HELPERS}"),
            format!("--results-volume-path={}", self.store().display()),
        ];
        Operator::spawn(
            &workspace::binary("soak-operator")?,
            &self.cluster,
            &self.output.join("operator.log"),
            &options,
        )
    }

    fn execute(&self, scenario: &'static Scenario) -> Result<Outcome> {
        let (name, start) = (scenario.name, Instant::now());
        eprintln!("{name}");
        self.delete_run(name)?;
        self.seed()?;
        self.kubectl.apply(&self.manifest(name)?.to_string())?;
        let alongside = (scenario.alongside)(self);
        let run = Run::follow(self, name)?;
        let result = alongside.and_then(|()| scenario.verify(self, &run));
        match &result {
            Ok(()) => eprintln!("  {name}: expected result after {} s", start.elapsed().as_secs()),
            Err(problem) => eprintln!("  {name}: unexpected result: {problem:#}"),
        }
        Ok(Outcome { scenario, run, is_expected: result.is_ok() })
    }

    /// Returns the run of a scenario with the parameters for this session.
    fn manifest(&self, scenario: &str) -> Result<Value> {
        let mut run: Value =
            serde_yaml_ng::from_str(&workspace::read(&format!("examples/{NAME}/scenarios/{scenario}.yaml"))?)?;
        let mut parameters: Vec<Value> = items(&run["spec"]["parameters"]).cloned().collect();
        parameters.push(json!({"name": "scale", "value": if self.fast { "fast" } else { "full" }}));
        if run["spec"]["templateRef"]["name"] == "load" {
            parameters.push(json!({"name": "prometheus", "value": self.url("prometheus")?}));
        }
        run["spec"]["parameters"] = parameters.into();
        Ok(run)
    }

    /// Creates a run of a schedule, and returns it when it has finished.
    fn trigger(&self, schedule: &str) -> Result<Run> {
        let name = format!("{schedule}-triggered");
        eprintln!("{name}");
        self.delete_run(&name)?;
        self.plugin.run(&["trigger", schedule, "--name", &name, "--namespace", NAME])?;
        Run::follow(self, &name)
    }

    /// Returns the number of injections and node helpers that still exist.
    fn count_faults(&self) -> Result<usize> {
        let injections = self.kubectl.json(&["get", "failureinjections.soak.dev"])?;
        let helpers = self.cluster.with_namespace(HELPERS).json(&["get", "pods"])?;
        Ok([&injections["items"], &helpers["items"]].into_iter().flat_map(items).count())
    }

    fn delete_run(&self, name: &str) -> Result<()> {
        self.kubectl.run(&["delete", "soakruns.soak.dev", name, "--ignore-not-found", "--timeout=180s"]).map(drop)
    }

    fn wait_for(&self, deployment: &str) -> Result<()> {
        self.kubectl.run(&["rollout", "status", &format!("deployment/{deployment}"), "--timeout=300s"]).map(drop)
    }

    /// Returns the URL of a Service for the operator, which runs outside of the cluster and can't resolve its name.
    fn url(&self, service: &str) -> Result<String> {
        let spec = &self.kubectl.json(&["get", "service", service])?["spec"];
        Ok(format!("http://{}:{}", text(spec, "clusterIP"), spec["ports"][0]["port"]))
    }

    /// Returns the response of a Service, which is given as `NAME:PORT`.
    fn get(&self, service: &str, path: &str) -> Result<Value> {
        let path = format!("/api/v1/namespaces/{NAME}/services/{service}/proxy{path}");
        Ok(serde_json::from_str(&self.cluster.run(&["get", "--raw", &path])?)?)
    }

    fn store(&self) -> PathBuf {
        self.output.join("store")
    }
}

/// Returns the items of a list, or nothing for another value.
fn items(list: &Value) -> impl Iterator<Item = &Value> + Clone {
    list.as_array().into_iter().flatten()
}
