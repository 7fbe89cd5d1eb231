//! The example `hub-switchover`: two control planes with simulated controllers, and a run that swaps their roles.

mod hubs;
mod scenarios;

use std::{fs, path::PathBuf, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Map, Value, json};

use crate::{
    background::Background,
    cluster::{self, Mode, Running},
    examples::example::{self, ShortForm, text},
    kubectl::Kubectl,
    operator::Operator,
    workspace,
};

/// Name of the example, its directory and its run.
pub const NAME: &str = "hub-switchover";
const NAMESPACE: &str = "hub-soak";
/// Names of the hubs. The operator connects to the first hub, which is also the first primary.
pub const HUBS: [&str; 2] = ["hub-a", "hub-b"];
/// Option that the operator needs, because both API servers listen on the loopback interface.
pub const ALLOW_LOOPBACK: &str = "--allowed-networks=127.0.0.0/8,::1/128";
/// Time limit for a cycle with the timing of real hubs, including cooldown and retries.
const CYCLE_LIMIT: Duration = Duration::from_mins(15);

/// Options of the example.
pub struct Options {
    /// Whether to speed up the simulated hubs by a factor of 30.
    pub fast: bool,
    /// Number of cycles.
    pub cycles: u32,
    /// Whether to follow an existing run instead of starting a new one.
    pub resume: bool,
    /// Scenario to execute instead of the cycles, or `all`.
    pub scenario: Option<String>,
}

/// Hubs and options with which runs are executed.
struct Session<'a> {
    hubs: Vec<Kubectl>,
    options: &'a Options,
    logs: PathBuf,
}

/// Executes the example, and returns the results from its records.
///
/// # Errors
///
/// Returns an error if a run has another result than expected, or does not finish in time.
pub fn run(options: &Options) -> Result<Value> {
    let scenarios = options.scenario.as_deref().map(scenarios::select).transpose()?;
    let session = Session::new(HUBS.into_iter().map(start_hub).collect::<Result<_>>()?, options)?;
    let operator_options = [ALLOW_LOOPBACK.to_owned()];
    let operator = Operator::start(&session.hubs[0], &session.logs.join(format!("{NAME}.log")), &operator_options)?;
    let result = match scenarios {
        None => session.soak(),
        Some(scenarios) => {
            let tested = scenarios.iter().try_for_each(|(name, test)| {
                eprintln!("scenario {name}");
                let _controllers = session.start_hubs()?;
                test(&session).with_context(|| format!("scenario {name}"))
            });
            tested.map(|()| json!({"scenarios": scenarios.iter().map(|(name, _)| name).collect::<Vec<_>>()}))
        }
    };
    // Stop the operator even after a failure, and report errors of both.
    let stopped = operator.stop();
    let results = result?;
    stopped?;
    Ok(results)
}

/// Makes a cluster the first hub, starts the second one, and returns a run after which both have their initial roles.
pub fn short_form(cluster: &Running) -> Result<ShortForm> {
    const OPTIONS: &Options = &Options { fast: true, cycles: 2, resume: false, scenario: None };
    let session =
        Session::new(vec![Kubectl::new(&cluster.kubectl, &cluster.kubeconfig), start_hub(HUBS[1])?], OPTIONS)?;
    let controllers = session.start_hubs()?;
    session.hubs[0].apply(&read("template.yaml")?)?;
    Ok(ShortForm::new(session.manifest(OPTIONS.cycles, &[])?, move || {
        // The controllers run for as long as this closure exists.
        let _ = &controllers;
        Ok(hubs::remaining_faults(&session.hubs)?.len())
    }))
}

fn start_hub(name: &str) -> Result<Kubectl> {
    let hub = cluster::up(&cluster::Options { name: name.into(), mode: Some(Mode::ControlPlane), nodes: None })?;
    Ok(Kubectl::new(&hub.kubectl, &hub.kubeconfig))
}

fn read(file: &str) -> Result<String> {
    workspace::read(&format!("examples/{NAME}/{file}"))
}

impl<'a> Session<'a> {
    fn new(hubs: Vec<Kubectl>, options: &'a Options) -> Result<Self> {
        let logs = workspace::target().join("examples");
        fs::create_dir_all(&logs)?;
        Ok(Self { hubs, options, logs })
    }

    fn start_hubs(&self) -> Result<Background> {
        let start = || hubs::start_controllers(&self.hubs, self.options.fast, &self.logs.join("hub-controllers.log"));
        if self.options.resume {
            return start();
        }
        self.delete_run(NAME)?;
        hubs::reset(&self.hubs)?;
        let controllers = start()?;
        let in_sync = "--for=jsonpath={.status.phase}=Enabled";
        self.hubs[1].run(&["wait", "restores", "--all", "-n", hubs::BACKUP, in_sync, "--timeout=10m"])?;
        Ok(controllers)
    }

    /// Executes all cycles, and then the run with the wrong order.
    fn soak(&self) -> Result<Value> {
        let (_controllers, cycles) = (self.start_hubs()?, self.options.cycles);
        let status = if self.options.resume { self.follow(NAME, cycles) } else { self.execute(cycles, &[]) }?;
        let remaining = hubs::remaining_faults(&self.hubs)?;
        let mut results = collect_results(&self.hubs[0], &status, remaining.len())?;
        results["wrongOrderRejected"] = self.rejects_wrong_order()?.into();
        if results["verdict"] != "Succeeded" || !remaining.is_empty() || results["wrongOrderRejected"] == false {
            println!("{results}");
            bail!(
                "the run finished as {} with the faults {remaining:?}: {}",
                results["verdict"],
                text(&status, "message")
            );
        }
        scenarios::expect_roles(self, usize::from(status["roles"]["primary"] == HUBS[1]), "Enabled")?;
        Ok(results)
    }

    fn rejects_wrong_order(&self) -> Result<bool> {
        self.delete_run("wrong-order")?;
        self.hubs[0].apply(&read("wrong-order.yaml")?)?;
        let status = self.follow("wrong-order", 1)?;
        Ok(status["phase"] == "Failed" && text(&status, "message").contains("only in the phase Enabled"))
    }

    /// Executes `soakrun.yaml` with other values for these parameters, and returns its final status.
    fn execute(&self, cycles: u32, parameters: &[(&str, &str)]) -> Result<Value> {
        self.delete_run(NAME)?;
        self.hubs[0].apply(&read("template.yaml")?)?;
        self.hubs[0].apply(&self.manifest(cycles, parameters)?.to_string())?;
        self.follow(NAME, cycles)
    }

    fn manifest(&self, cycles: u32, parameters: &[(&str, &str)]) -> Result<Value> {
        let mut run: Value = serde_yaml_ng::from_str(&read("soakrun.yaml")?)?;
        run["spec"]["cycles"] = cycles.into();
        let mut parameters = parameters.to_vec();
        if self.options.fast {
            run["spec"]["cooldown"] = "1s".into();
            parameters.push(("faultTime", "2s"));
        }
        for (name, value) in parameters {
            let mut known = run["spec"]["parameters"].as_array_mut().into_iter().flatten();
            known.find(|it| it["name"] == name).with_context(|| format!("the run lacks {name}"))?["value"] =
                value.into();
        }
        Ok(run)
    }

    /// Like [`Self::execute`], but returns an error unless the run succeeds.
    fn succeed(&self, cycles: u32, parameters: &[(&str, &str)]) -> Result<()> {
        let status = self.execute(cycles, parameters)?;
        ensure!(status["phase"] == "Succeeded", "{}", text(&status, "message"));
        Ok(())
    }

    fn follow(&self, name: &str, cycles: u32) -> Result<Value> {
        let limit = if self.options.fast { example::LIMIT } else { CYCLE_LIMIT * (cycles + 1) };
        example::follow(&self.hubs[0], NAMESPACE, name, limit)
    }

    fn delete_run(&self, name: &str) -> Result<()> {
        let arguments = ["delete", "soakruns.soak.dev", name, "-n", NAMESPACE, "--ignore-not-found", "--timeout=120s"];
        self.hubs[0].run(&arguments).map(drop)
    }
}

/// Returns the results from the records in the cluster.
fn collect_results(hub: &Kubectl, status: &Value, faults_left: usize) -> Result<Value> {
    let records = |kind: &str| example::records(hub, NAMESPACE, NAME, kind, status);
    let cycles = records("cycle")?;
    let summary = records("summary")?.pop().context("the run has no summary")?;
    let objects = summary["snapshots"].as_array().into_iter().flatten().map(|it| it["objects"].to_string());
    let has_both_hubs = |objects: &String| HUBS.iter().all(|hub| objects.contains(&format!("{hub}/version")));
    ensure!(objects.filter(has_both_hubs).count() == 2, "a snapshot lacks the version of a hub");
    // Ignore injections that were canceled before they started.
    let injections = example::steps(&cycles).filter(|step| step.pointer("/outputs/injectedAt").is_some()).count();
    let monitors = summary["monitors"].as_array().into_iter().flatten();
    let alerts: u64 = monitors.filter_map(|monitor| monitor["fired"].as_u64()).sum();
    let transient: usize = example::steps(&cycles)
        .map(|step| {
            let previous = step["previousAttempts"].as_array().into_iter().flatten();
            previous.filter(|attempt| attempt["transient"] == true).count()
                + usize::from(step["outcome"] == "Failed" && step["transient"] == true)
        })
        .sum();
    let mut phases = Map::new();
    for metric in summary["metrics"].as_array().into_iter().flatten() {
        if let Some(phase) = metric["name"].as_str().and_then(|name| name.strip_prefix("phases.")) {
            let rounded = |name: &str| metric[name].as_f64().map(|value| (value * 100.0).round() / 100.0);
            phases
                .insert(phase.to_owned(), json!({"p50": rounded("p50"), "p90": rounded("p90"), "p95": rounded("p95")}));
        }
    }
    Ok(json!({
        "verdict": status["phase"],
        "cycles": status.pointer("/cycles/completed"),
        "cyclesPassed": status.pointer("/cycles/succeeded"),
        "transientFailures": transient,
        "roleSwaps": status["roleSwaps"].as_u64().unwrap_or(0),
        "injections": injections,
        "alerts": alerts,
        "faultsLeft": faults_left,
        "phases": phases,
        "seconds": summary["seconds"].as_f64().map(|seconds| (seconds * 10.0).round() / 10.0),
    }))
}
