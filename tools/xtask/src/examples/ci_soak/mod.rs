//! The example `ci-soak`: repeats the checks of a repository, and verifies that the runs find planted defects.

mod scenarios;

use std::{
    fs,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::{
    cluster::Running,
    examples::example::{self, ShortForm, text},
    images::{
        image::{self, ImageSpec},
        operator_image, python,
    },
    kubectl::Kubectl,
    operator::{self, Operator},
    plugin::Plugin,
    workspace,
};
use scenarios::Scenario;

/// Name of the example, its directory and its namespace.
pub const NAME: &str = "ci-soak";
const DIRECTORY: &str = "examples/ci-soak";
/// Time for which a killed operator stays down, so that pods can finish without it.
const OUTAGE: Duration = Duration::from_secs(5);
/// Time limit for the last notification and for deletions after the end of a run.
const END_LIMIT: Duration = Duration::from_mins(2);

/// Installed example.
struct Session {
    kubectl: Kubectl,
    operator: PathBuf,
    plugin: Plugin,
    /// Directory with the object store, and with the report and the operator's logs of each scenario.
    output: PathBuf,
    /// Directory of the volume that the pods share.
    volume: PathBuf,
}

/// Finished run with its results.
struct Run {
    status: Value,
    /// Directory of the run attempt in the object store.
    directory: PathBuf,
    cycles: Vec<Value>,
    summary: Value,
    stored_bytes: u64,
    /// Report as Markdown.
    report: String,
    /// Messages in the chat, oldest first.
    messages: Vec<String>,
    /// Objects and directories of the run that still exist.
    leftovers: Vec<String>,
}

/// Parses the value of `--hours`, which has the same bounds as the parameter of the template.
pub fn parse_hours(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|hours| (0.1..=72.0).contains(hours)).ok_or("must be a number from 0.1 to 72")
}

/// Executes all scenarios or one of them, and prints the results as JSON.
///
/// # Errors
///
/// Returns an error if a scenario does not have the expected result.
pub fn run(cluster: &Running, scenario: Option<&str>, hours: Option<f64>) -> Result<()> {
    let scenarios = scenarios::select(scenario, hours.is_some())?;
    let session = Session::install(cluster)?;
    let (mut runs, mut problems) = (Vec::new(), Vec::new());
    for scenario in &scenarios {
        eprintln!("{}", scenario.name);
        let (run, operator) = session.execute(scenario, hours)?;
        if let Err(problem) = scenario.verify(&session, &run) {
            eprintln!("  unexpected result: {problem:#}");
            problems.push(scenario.name);
        }
        operator.stop()?;
        runs.push(run);
    }
    session.kubectl(&["delete", "pod", "chat"])?;
    eprintln!("Reports: {}", session.output.join("SCENARIO/report.html").display());
    let megabytes = |bytes: f64| (bytes / 1e4).round() / 100.0;
    #[expect(clippy::cast_precision_loss, reason = "the results are far smaller")]
    let stored_bytes = runs.iter().map(|run| run.stored_bytes).sum::<u64>() as f64;
    let results = json!({
        "verdict": if problems.is_empty() { "Succeeded" } else { "Failed" },
        "iterations": runs.iter().map(|run| run.cycles.len()).sum::<usize>(),
        "scenarios": scenarios.len(),
        "scenariosPassed": scenarios.len() - problems.len(),
        "artifactMegabytes": megabytes(stored_bytes),
        "leftovers": runs.iter().map(|run| run.leftovers.len()).sum::<usize>(),
        "leakMegabytesPerHour": runs.iter().filter_map(Run::leak_per_hour).max_by(f64::total_cmp).map(megabytes),
    });
    println!("{results}");
    ensure!(problems.is_empty(), "scenarios with an unexpected result: {}", problems.join(", "));
    Ok(())
}

/// Installs the example, and returns its scenario without a defect, which injects no faults.
pub fn short_form(cluster: &Running) -> Result<ShortForm> {
    Session::install(cluster)?;
    Ok(ShortForm::new(manifest("good", None)?, || Ok(0)))
}

impl Session {
    fn install(cluster: &Running) -> Result<Self> {
        let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
        let output = workspace::target().join("examples").join(NAME);
        let session = Self {
            operator: workspace::binary("soak-operator")?,
            plugin: Plugin::build(&kubectl, &output.join("store"))?,
            kubectl,
            output,
            volume: cluster.volumes().join(NAME).join("workspace"),
        };
        fs::create_dir_all(session.store())?;
        cluster.load_image(&operator_image::for_tests()?)?;
        cluster.load_image(&build_image()?)?;
        operator::install_crds(&session.kubectl)?;
        // The chat of an interrupted session has messages about runs with the same names.
        session.kubectl(&["delete", "pod", "chat", "--ignore-not-found"])?;
        let manifests = ["access.yaml", "local.yaml", "template.yaml"].map(|file| format!("{DIRECTORY}/{file}"));
        example::apply_with_volumes(cluster, &session.kubectl, NAME, &manifests.each_ref().map(String::as_str))?;
        session.kubectl(&["wait", "pod/chat", "--for=condition=Ready", "--timeout=180s"])?;
        // The status can say that the pod is ready before it has the address.
        session.kubectl(&["wait", "pod/chat", "--for=jsonpath={.status.podIP}", "--timeout=60s"])?;
        // The operator runs outside of the cluster, where it can't resolve the name of a Service.
        let address = session.kubectl(&["get", "pod", "chat", "--output=jsonpath={.status.podIP}"])?;
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "chat", "namespace": NAME},
            "stringData": {"url": format!("http://{address}:8080")},
        });
        session.kubectl.apply(&secret.to_string())?;
        Ok(session)
    }

    /// Executes the run of a scenario. Also returns the operator, so that the scenario can reproduce a step.
    fn execute(&self, scenario: &Scenario, hours: Option<f64>) -> Result<(Run, Operator)> {
        let name = scenario.name;
        let mut operator = self.start_operator(name, 0)?;
        self.kubectl(&["delete", "soakruns.soak.dev", name, "--ignore-not-found", "--timeout=180s"])?;
        let earlier_messages = self.messages(name)?.len();
        self.kubectl.apply(&manifest(name, hours)?.to_string())?;
        for (restarts, step) in (1..).zip(scenario.kill_operator_at) {
            let condition = format!("--for=jsonpath={{.status.currentStep}}={step}");
            self.kubectl(&["wait", "soakruns.soak.dev", name, &condition, "--timeout=10m"])?;
            drop(operator);
            eprintln!("  killed the operator at {step}");
            thread::sleep(OUTAGE);
            operator = self.start_operator(name, restarts)?;
        }
        let limit = example::LIMIT + Duration::from_hours(1).mul_f64(hours.unwrap_or_default());
        let status = example::follow(&self.kubectl, NAME, name, limit)?;
        let mut run = self.read_run(name, status)?;
        run.messages.drain(..earlier_messages);
        Ok((run, operator))
    }

    fn start_operator(&self, scenario: &str, restarts: u32) -> Result<Operator> {
        let options = [
            format!("--watch-namespace={NAME}"),
            format!("--helper-image={}", operator_image::REFERENCE),
            format!("--results-volume-path={}", self.store().display()),
        ];
        let log = self.output.join(scenario).join(format!("operator-{restarts}.log"));
        Operator::spawn(&self.operator, &self.kubectl, &log, &options)
    }

    fn read_run(&self, name: &str, status: Value) -> Result<Run> {
        let metadata = |field| {
            self.kubectl(&["get", "soakruns.soak.dev", name, &format!("--output=jsonpath={{.metadata.{field}}}")])
        };
        let uid = metadata("uid")?;
        // The run keeps its finalizer until its last notification is sent.
        let deadline = Instant::now() + END_LIMIT;
        while !(metadata("finalizers")?.is_empty() && self.leftovers(&uid)?.is_empty()) && Instant::now() < deadline {
            thread::sleep(Duration::from_secs(1));
        }
        let directory = self.store().join(format!("{NAME}/{NAME}/{name}/{uid}/a1"));
        let files = image::files(&directory)?;
        let cycles = files.iter().filter(|path| path.starts_with(directory.join("cycles")));
        let report = self.output.join(name);
        self.plugin.report(NAME, name, &report)?;
        Ok(Run {
            status,
            cycles: cycles.map(|path| read_json(path)).collect::<Result<_>>()?,
            summary: read_json(&directory.join("summary.json"))?,
            stored_bytes: files.iter().map(|path| Ok(path.metadata()?.len())).sum::<Result<_>>()?,
            report: fs::read_to_string(report.join("report.md"))?,
            messages: self.messages(name)?,
            leftovers: self.leftovers(&uid)?,
            directory,
        })
    }

    /// Returns the objects and directories of a run that still exist, without the help of the operator.
    fn leftovers(&self, uid: &str) -> Result<Vec<String>> {
        let objects = self.kubectl.json(&["get", "pods,services", "--namespace", NAME])?;
        let objects = objects["items"].as_array().into_iter().flatten().map(|object| &object["metadata"]);
        let names = objects.filter(|it| it.to_string().contains(uid)).map(|it| text(it, "name").to_owned());
        let directory = self.volume.join("runs").join(uid);
        Ok(names.chain(directory.try_exists()?.then(|| directory.display().to_string())).collect())
    }

    fn messages(&self, run: &str) -> Result<Vec<String>> {
        let (log, prefix) = (self.kubectl(&["logs", "chat"])?, format!("SoakRun {NAME}/{run}: "));
        let bodies = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        Ok(bodies.filter_map(|body| text(&body, "text").strip_prefix(&prefix).map(str::to_owned)).collect())
    }

    /// Executes the command in a chat message that repeats the failed step. Returns the final status of the new run.
    fn reproduce(&self, message: &str) -> Result<Value> {
        let command = message.split_once("Reproduce: kubectl soak ").and_then(|(_, rest)| rest.split_once(" | "));
        let (arguments, _) = command.context("the chat message has no command")?;
        let manifest = self.output.join("reproduce.yaml");
        fs::write(&manifest, self.plugin.run(&arguments.split(' ').collect::<Vec<_>>())?)?;
        let name =
            self.kubectl(&["create", "-f", &manifest.to_string_lossy(), "--output=jsonpath={.metadata.name}"])?;
        let status = example::follow(&self.kubectl, NAME, &name, example::LIMIT)?;
        self.kubectl(&["delete", "soakruns.soak.dev", &name, "--timeout=180s"])?;
        Ok(status)
    }

    fn store(&self) -> PathBuf {
        self.output.join("store")
    }

    fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        self.kubectl.run(&[arguments, &["--namespace", NAME]].concat())
    }
}

/// Returns the run of a scenario. With `hours`, this is the long run with the defect of the scenario.
fn manifest(scenario: &str, hours: Option<f64>) -> Result<Value> {
    let read =
        |file: &str| anyhow::Ok(serde_yaml_ng::from_str::<Value>(&workspace::read(&format!("{DIRECTORY}/{file}"))?)?);
    let short = read(&format!("scenarios/{scenario}.yaml"))?;
    let Some(hours) = hours else { return Ok(short) };
    let mut long = read("soakrun.yaml")?;
    long["metadata"]["name"] = scenario.into();
    let parameters = long["spec"]["parameters"].as_array_mut().context("soakrun.yaml has no parameters")?;
    parameters.retain(|parameter| parameter["name"] != "hours");
    parameters.push(json!({"name": "hours", "value": hours.to_string()}));
    parameters.extend(find(&short["spec"]["parameters"], "defect").cloned());
    Ok(long)
}

fn build_image() -> Result<PathBuf> {
    let source = workspace::root().join(DIRECTORY);
    let spec = ImageSpec::new("localhost/ci-soak:1")
        .directory(&source, NAME)?
        .file(Path::new("/bin/busybox"), "bin/busybox", 0o755)
        .link("bin/patch", "busybox")
        .link("bin/sleep", "busybox");
    image::build(&python::add(spec, &source.join("repository/requirements.lock"))?)
}

/// Returns the item of a list with this name.
fn find<'a>(list: &'a Value, name: &str) -> Option<&'a Value> {
    list.as_array()?.iter().find(|item| item["name"] == name)
}

fn read_json(path: &Path) -> Result<Value> {
    let content = fs::read(path).with_context(|| format!("failed to read {}", path.display()))?;
    serde_json::from_slice(&content).with_context(|| format!("failed to parse {}", path.display()))
}
