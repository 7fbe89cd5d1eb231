//! `cargo xtask soak`: repeats the four large examples on one operator, kills it in the first half, and judges it in the second half.

use std::{
    fs,
    path::PathBuf,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, anyhow, ensure};
use serde_json::{Value, json};

use crate::{
    background::{Background, free_address},
    cluster,
    examples::{
        ci_soak,
        example::{self, ShortForm, text},
        hub_switchover, raft, web_service,
    },
    kubectl::Kubectl,
    operator::{self, Operator},
    plugin::Plugin,
    tools, workspace,
};

/// Run that judges the operator, with placeholders in capital letters.
const JUDGE: &str = include_str!("soak.yaml");
/// Range of the operator's lifetime in the first half, in seconds.
const LIFETIME: std::ops::Range<u64> = 20..160;
/// Range of the time for which a killed operator stays down, in seconds.
const OUTAGE: std::ops::Range<u64> = 0..6;

/// Options of `cargo xtask soak`.
#[derive(clap::Args)]
pub struct Options {
    /// Duration in hours, without the installation.
    #[arg(long, default_value = "1", value_parser = ci_soak::parse_hours)]
    hours: f64,
    /// Name of the cluster. The command starts it if it does not run, and also the cluster hub-b.
    #[arg(long, default_value = "soak")]
    cluster: String,
}

/// All that is needed to start the operator again.
struct Installation {
    kubectl: Kubectl,
    program: PathBuf,
    options: Vec<String>,
    /// Address of the operator's metrics.
    address: String,
    output: PathBuf,
}

/// Counts over all runs of the examples.
#[derive(Default)]
struct Totals {
    runs: u64,
    cycles: u64,
    records_lost: u64,
    faults_left: usize,
    problems: Vec<String>,
}

/// Executes the soak, and prints the results as JSON.
///
/// # Errors
///
/// Returns an error if a run does not succeed, a record is lost, a fault remains, or the operator fails a check.
pub fn run(options: &Options) -> Result<()> {
    let cluster = cluster::up(&cluster::Options::named(&options.cluster))?;
    let installation = Installation::new(Kubectl::new(&cluster.kubectl, &cluster.kubeconfig))?;
    let (kubectl, output) = (&installation.kubectl, &installation.output);
    let plugin = Plugin::build(kubectl, &output.join("store"))?;
    let first = installation.start_operator(0)?;
    let installers = [hub_switchover::short_form, raft::short_form, ci_soak::short_form, web_service::short_form];
    let examples = installers.into_iter().map(|install| install(&cluster)).collect::<Result<Vec<_>>>()?;

    let (start, half) = (Instant::now(), Duration::from_hours(1).mul_f64(options.hours / 2.0));
    let prometheus = free_address()?;
    let (_prometheus, judge) = (installation.start_prometheus(&prometheus)?, judge(&prometheus, half)?);
    let (totals, supervised) = thread::scope(|scope| {
        let supervisor = scope.spawn(|| {
            let survivor = installation.kill_until(first, start + half)?;
            example::start(kubectl, &judge).map(|()| survivor)
        });
        let totals = repeat(&examples, kubectl, &plugin, start + 2 * half);
        (totals, supervisor.join().map_err(|_| anyhow!("the thread that kills the operator panicked")))
    });
    let ((operator, kills), mut totals) = (supervised??, totals?);
    let (namespace, name) = example::identify(&judge);
    let status = example::follow(kubectl, namespace, name, example::LIMIT)?;
    totals.expect_success(name, &status);
    plugin.report(namespace, name, &output.join("report"))?;
    operator.stop()?;

    eprintln!("Report on the operator: {}", output.join("report/report.html").display());
    let report: Value = serde_json::from_slice(&fs::read(output.join("report/summary.json"))?)?;
    let growth = report["checks"].as_array().into_iter().flatten().find(|check| check["name"] == "memory-growth");
    let rounded = |value: f64| (value * 100.0).round() / 100.0;
    let results = json!({
        "hours": rounded(start.elapsed().as_secs_f64() / 3600.0),
        "runs": totals.runs,
        "cycles": totals.cycles,
        "operatorKills": kills,
        "recordsLost": totals.records_lost,
        "faultsLeft": totals.faults_left,
        "operatorMegabytesPerHour": growth.and_then(|it| it["value"].as_f64()).map(|bytes| rounded(bytes / 1e6)),
    });
    println!("{results}");
    ensure!(totals.problems.is_empty(), "{}", totals.problems.join("; "));
    ensure!(totals.records_lost == 0 && totals.faults_left == 0, "records were lost, or faults remained");
    Ok(())
}

fn judge(address: &str, duration: Duration) -> Result<Value> {
    let seconds = |duration: Duration| format!("{}s", duration.as_secs());
    let manifest = JUDGE.replace("DURATION", &seconds(duration)).replace("TIMEOUT", &seconds(2 * duration));
    Ok(serde_yaml_ng::from_str(&manifest.replace("ADDRESS", address))?)
}

/// Executes the examples in turn, because each one measures times and needs the processors for itself.
fn repeat(examples: &[ShortForm], kubectl: &Kubectl, plugin: &Plugin, end: Instant) -> Result<Totals> {
    let mut totals = Totals::default();
    for ShortForm { run, count_faults } in examples.iter().cycle().take_while(|_| Instant::now() < end) {
        let (namespace, name) = example::identify(run);
        example::start(kubectl, run)?;
        let status = example::follow(kubectl, namespace, name, example::LIMIT)?;
        let cycles = status["cycles"]["completed"].as_u64().unwrap_or_default();
        let records = if cycles == 0 { Vec::new() } else { plugin.cycles(namespace, name)? };
        totals.expect_success(name, &status);
        totals.runs += 1;
        totals.cycles += cycles;
        totals.records_lost +=
            (1..=cycles).map(|it| u64::from(!records.iter().any(|record| record["cycle"] == it))).sum::<u64>();
        totals.faults_left += count_faults()?;
    }
    Ok(totals)
}

impl Totals {
    fn expect_success(&mut self, name: &str, status: &Value) {
        if status["phase"] != "Succeeded" {
            self.problems.push(format!("{name} finished as {}: {}", text(status, "phase"), text(status, "message")));
        }
    }
}

impl Installation {
    fn new(kubectl: Kubectl) -> Result<Self> {
        operator::install_crds(&kubectl)?;
        let output = workspace::target().join("examples/soak");
        let address = free_address()?;
        let mut options = raft::operator_options(&output.join("store"))?;
        options.extend([hub_switchover::ALLOW_LOOPBACK.to_owned(), format!("--metrics-bind-address={address}")]);
        // A build during the soak must not change the operator.
        let program = output.join("soak-operator");
        fs::copy(workspace::binary("soak-operator")?, &program)?;
        Ok(Self { kubectl, program, options, address, output })
    }

    fn start_operator(&self, kills: u32) -> Result<Operator> {
        Operator::spawn(&self.program, &self.kubectl, &self.output.join(format!("operator-{kills}.log")), &self.options)
    }

    /// Starts Prometheus, which reads the metrics of the operator.
    fn start_prometheus(&self, address: &str) -> Result<Background> {
        let (config, data) = (self.output.join("prometheus.yml"), self.output.join("prometheus"));
        let job =
            json!({"job_name": "operator", "scrape_interval": "5s", "static_configs": [{"targets": [self.address]}]});
        fs::write(&config, json!({"scrape_configs": [job]}).to_string())?;
        if data.exists() {
            fs::remove_dir_all(&data)?;
        }
        let mut command = Command::new(tools::prometheus()?);
        command.arg("--config.file").arg(config).arg("--storage.tsdb.path").arg(data);
        Background::start(command.args(["--log.level=error", "--web.listen-address", address]))
    }

    /// Kills and starts the operator until a time. Returns the last operator, and the number of kills.
    fn kill_until(&self, mut operator: Operator, end: Instant) -> Result<(Operator, u32)> {
        let mut kills = 0;
        loop {
            let lifetime = Duration::from_secs(fastrand::u64(LIFETIME));
            thread::sleep(lifetime.min(end.saturating_duration_since(Instant::now())));
            if Instant::now() >= end {
                return Ok((operator, kills));
            }
            drop(operator);
            kills += 1;
            eprintln!("  killed the operator");
            thread::sleep(Duration::from_secs(fastrand::u64(OUTAGE)));
            operator = self.start_operator(kills)?;
        }
    }
}
