//! Executes a run with the real engine and real workers. Processes stand for the pods, and records aren't stored.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{BufRead, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, bail};
use chrono::Utc;
use serde_json::{Value, json};

use soak_actions::steps::{Assignment, RunIdentity, StepSettings, worker_manifest};
use soak_analysis::load::Tick;
use soak_api::{
    RunState, SoakRun,
    names::{FINALIZER, label},
};
use soak_plan::{Effect, Observations, Plan, RecordObservation, Validation, WorkerObservation, WorkerState};

/// Maximum duration of a run.
const TIMEOUT: Duration = Duration::from_mins(2);

/// Process of a worker. Dropping it stops the process.
struct Worker(Child);

impl Worker {
    fn stop(&mut self) {
        if matches!(self.0.try_wait(), Ok(None)) {
            let _ = Command::new("kill").arg(self.0.id().to_string()).status();
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.stop();
        let _ = self.0.wait();
    }
}

/// Returns the final status of a run with one load. The workers start in `directory`.
pub fn run(operator: &Path, spec: &Value, directory: &Path) -> Result<RunState> {
    let metadata =
        json!({"name": "run", "namespace": "bench", "uid": "uid", "generation": 1, "finalizers": [FINALIZER]});
    let mut run: SoakRun = serde_json::from_value(json!({"metadata": metadata, "spec": spec}))?;
    let plan = Plan::parse(&run.spec)?;
    let (sender, ticks) = mpsc::channel();
    let (mut observations, mut workers, started) = (Observations::default(), BTreeMap::new(), Instant::now());
    let stored = || RecordObservation::Stored { digest: "sha256:0".into() };
    while started.elapsed() < TIMEOUT {
        for (number, tick) in ticks.try_iter() {
            observations.workers.entry(number).or_default().ticks.push(Arc::new(tick));
        }
        let decision = soak_engine::decide(Ok(&plan), &run, &observations, Utc::now());
        let status = decision.status;
        if status.phase.is_final() {
            return Ok(status);
        }
        for effect in decision.effects {
            match effect {
                Effect::Validate => observations.validation = Some(Validation::Accepted),
                Effect::StoreRecord => {
                    let section = status.current_section.as_ref().context("a record needs a section")?;
                    (observations.record_section, observations.record) = ((section.section, section.cycle), stored());
                }
                Effect::StoreSummary => observations.summary = stored(),
                Effect::RunWorker(number) => {
                    let command = prepare(operator, &manifest(&plan, &run, &status, number)?, directory, number)?;
                    workers.insert(number, start(command, number, sender.clone())?);
                    let running = WorkerObservation { state: WorkerState::Running, ..WorkerObservation::default() };
                    observations.workers.insert(number, running);
                }
                Effect::StopWorker(number) => {
                    workers.get_mut(&number).into_iter().for_each(Worker::stop);
                    observations.workers.entry(number).or_default().is_stopping = true;
                }
                _ => {}
            }
        }
        run.status = Some(status);
        thread::sleep(Duration::from_millis(50));
    }
    bail!("the run had not ended after {TIMEOUT:?}: {:?}", run.status.map(|status| status.message))
}

/// Returns the pod that the operator would create.
fn manifest(plan: &Plan, run: &SoakRun, status: &RunState, number: u32) -> Result<Value> {
    let load = &status.loads[0];
    let activation = load.activation.as_ref().context("a worker needs an active load")?;
    let mut slots = (0..).zip(&activation.slots);
    let slot = slots.find(|(_, slot)| slot.worker.as_ref().is_some_and(|worker| worker.number == number));
    let (index, origin) = (slot.context("a worker needs a slot")?.0, activation.origin);
    let assignment = Assignment { number, index, origin, is_judged: plan.judges(&load.name), ..Assignment::default() };
    let [name, namespace, uid, service_account] = ["run", "bench", "uid", "soak"].map(String::from);
    let settings = StepSettings { helper_image: Some("operator".into()), ..StepSettings::default() };
    let (step, scope) =
        (plan.load_step(&load.name).context("a load needs a step")?, soak_plan::scope(plan, run, status));
    worker_manifest(&RunIdentity { name, namespace, uid, service_account }, step, &scope, &settings, &assignment)
        .map_err(|result| anyhow!("invalid load: {:?}", result.failure))
}

/// Writes the files of a pod, and returns its command with its variables.
fn prepare(operator: &Path, pod: &Value, directory: &Path, number: u32) -> Result<Command> {
    let root = directory.join(format!("worker-{number}"));
    ["bin", "files"].into_iter().try_for_each(|volume| fs::create_dir_all(root.join(volume)))?;
    for (annotation, text) in pod["metadata"]["annotations"].as_object().into_iter().flatten() {
        if let Some((name, text)) = annotation.strip_prefix(label::FILE_PREFIX).zip(text.as_str()) {
            fs::write(root.join("files").join(name), text.replace("\"/soak/", &format!("\"{}/", root.display())))?;
        }
    }
    // As with `scriptFrom`, the other files are next to the script.
    for entry in fs::read_dir(directory)?.flatten().filter(|entry| entry.path().is_file()) {
        fs::copy(entry.path(), root.join("files").join(entry.file_name()))?;
    }
    let variables = pod["spec"]["containers"][0]["env"].as_array().into_iter().flatten();
    let mut command = Command::new(operator);
    command.envs(variables.filter_map(|it| it["name"].as_str().zip(it["value"].as_str())));
    command.arg("load").arg(root.join("files/config.json")).current_dir(directory);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(File::create(root.join("log"))?);
    Ok(command)
}

fn start(mut command: Command, number: u32, ticks: mpsc::Sender<(u32, Tick)>) -> Result<Worker> {
    let mut child = command.spawn()?;
    let lines = BufReader::new(child.stdout.take().context("stdout is piped")?).lines().map_while(Result::ok);
    thread::spawn(move || {
        let parsed = lines.filter_map(|line| serde_json::from_str(line.strip_prefix(Tick::PREFIX)?).ok());
        parsed.filter(Tick::is_valid).try_for_each(|tick| ticks.send((number, tick)).ok())
    });
    Ok(Worker(child))
}
