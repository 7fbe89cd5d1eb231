//! `cargo xtask faults`: runs the fault campaign on a local cluster (docs/development/reliability.md).

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    path::PathBuf,
    process::{Command, Stdio},
};

use anyhow::{Context, Result, bail};
use clap::Args;

use crate::{cluster, kubectl::Kubectl, operator, tools, workspace};

/// Default number of concurrent sessions, one for each of two cores. With more, requests can take so long that a revert misses its deadline.
const PARALLEL: usize = 2;

/// Number of seeds in the short campaign, which covers each scenario once.
pub const SHORT: u64 = 25;
/// Number of seeds in the long campaign, which also crashes the operator before and after each write.
pub const LONG: u64 = 1_000;

/// Options of the campaign.
#[derive(Args)]
pub struct Options {
    /// Number of seeds.
    #[arg(long, default_value_t = SHORT)]
    seeds: u64,
    /// Scenario to run. Defaults to all scenarios.
    #[arg(long)]
    scenario: Option<String>,
    /// Repeat only the session with this seed.
    #[arg(long)]
    replay: Option<u64>,
    /// Crash the operator before and after each write, even with fewer than 1,000 seeds.
    #[arg(long)]
    cover: bool,
    /// Don't run sessions with disabled guards.
    #[arg(long)]
    no_guards: bool,
    /// Number of concurrent sessions.
    #[arg(long, default_value_t = PARALLEL)]
    parallel: usize,
    /// Name of the cluster. The command starts the cluster if it does not run.
    #[arg(long, default_value = "faults")]
    cluster: String,
    /// Run pods on a real node instead of a simulated one. This is much slower.
    #[arg(long)]
    node: bool,
}

impl Options {
    /// Returns the options without the sessions that test the campaign itself.
    pub fn without_guards(self) -> Self {
        Self { no_guards: true, ..self }
    }

    /// Returns options for a complete campaign on a simulated cluster.
    pub fn campaign(seeds: u64, cluster: &str) -> Self {
        Self {
            seeds,
            scenario: None,
            replay: None,
            cover: false,
            no_guards: false,
            parallel: PARALLEL,
            cluster: cluster.into(),
            node: false,
        }
    }
}

/// Runs the campaign. The last line on stdout has its statistics.
///
/// # Errors
///
/// Returns an error if the cluster does not start, a rule is violated, or a disabled guard is not detected.
pub fn run(options: &Options) -> Result<()> {
    let mode = if options.node { cluster::Mode::Node } else { cluster::Mode::Simulated };
    let cluster = cluster::up(&cluster::Options { name: options.cluster.clone(), mode: Some(mode), nodes: None })?;
    operator::install_crds(&Kubectl::new(&cluster.kubectl, &cluster.kubeconfig))?;
    let directory = workspace::target().join("faults");
    fs::create_dir_all(&directory)?;
    let mut campaign = Command::new(workspace::binary("soak-faults")?);
    campaign.arg("--kubeconfig").arg(&cluster.kubeconfig);
    campaign.arg("--operator").arg(build(directory.join("operator"))?);
    campaign.arg("--toxiproxy").arg(tools::path("toxiproxy-server")?);
    campaign.arg("--directory").arg(directory);
    campaign.args([format!("--seeds={}", options.seeds), format!("--parallel={}", options.parallel)]);
    campaign.args(options.scenario.iter().map(|scenario| format!("--scenario={scenario}")));
    campaign.args(options.replay.map(|seed| format!("--replay={seed}")));
    if options.cover || options.seeds >= LONG {
        campaign.arg("--cover");
    }
    if !options.no_guards && options.replay.is_none() && options.scenario.is_none() {
        campaign.arg("--guards");
    }
    let mut campaign = campaign.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let mut responses = campaign.stdin.take().context("stdin is piped")?;
    for line in BufReader::new(campaign.stdout.take().context("stdout is piped")?).lines() {
        let line = line?;
        match line.strip_prefix("machine ") {
            Some(request) => writeln!(responses, "{}", respond(&cluster, request))?,
            None => println!("{line}"),
        }
    }
    if !campaign.wait()?.success() {
        bail!("the campaign failed; see the violations and guards above");
    }
    Ok(())
}

/// Disturbs a daemon of the cluster as the campaign requests. Returns the error on one line, or an empty string.
fn respond(cluster: &cluster::Running, request: &str) -> String {
    let result = match request.split(' ').collect::<Vec<_>>()[..] {
        ["restart", daemon] => cluster.restart_daemon(daemon),
        ["signal", daemon, signal] => cluster.signal_daemon(daemon, signal),
        ["compact"] => cluster.compact_etcd(),
        _ => return format!("unknown request: {request}"),
    };
    result.err().map_or_default(|error| format!("{error:#}").replace('\n', " "))
}

/// Builds the operator and copies it, so that later builds don't replace it.
fn build(copy: PathBuf) -> Result<PathBuf> {
    let binary = workspace::binary("soak-operator")?;
    // A running program can't be overwritten, only replaced.
    let _ = fs::remove_file(&copy);
    fs::copy(binary, &copy)?;
    Ok(copy)
}
