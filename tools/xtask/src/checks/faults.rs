//! `cargo xtask faults`: runs the fault campaign on a local cluster (docs/development/reliability.md).

use std::{fs, path::PathBuf, sync::Arc};

use anyhow::{Result, bail};
use clap::Args;
use soak_faults::{
    api::ApiClient,
    campaign,
    session::{Machine, Setup},
    tls::Identity,
};

use crate::{cluster, kubectl::Kubectl, operator, tools, workspace};

/// Default number of concurrent sessions, for two cores. With more, requests can take so long that a revert misses its deadline.
const PARALLEL: usize = 3;

/// Number of seeds in the short campaign, which covers each scenario once.
pub const SHORT: u64 = 24;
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

impl Machine for cluster::Running {
    fn restart(&self, daemon: &str) -> Result<()> {
        self.restart_daemon(daemon)
    }

    fn signal(&self, daemon: &str, signal: &str) -> Result<()> {
        self.signal_daemon(daemon, signal)
    }

    fn compact(&self) -> Result<()> {
        self.compact_etcd()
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
    let guards = !options.no_guards && options.replay.is_none() && options.scenario.is_none();
    let setup = Setup {
        server: ApiClient::from_kubeconfig(&cluster.kubeconfig)?,
        identity: Identity::new()?,
        program: build(directory.join("operator"))?,
        toxiproxy: tools::path("toxiproxy-server")?,
        disabled_guard: None,
        machine: Arc::new(cluster),
        directory,
        keep: options.replay.is_some(),
    };
    let campaign = campaign::Options {
        seeds: options.seeds,
        scenario: options.scenario.clone(),
        replay: options.replay,
        parallel: options.parallel,
        cover: options.cover || options.seeds >= LONG,
        guards,
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let statistics = runtime.block_on(campaign::run(setup, &campaign))?;
    println!("{}", statistics.to_json());
    if !statistics.succeeded() {
        bail!("the campaign failed; see the violations and guards above");
    }
    Ok(())
}

/// Builds the operator and copies it, so that later builds don't replace it.
fn build(copy: PathBuf) -> Result<PathBuf> {
    let binary = workspace::binary("soak-operator")?;
    // A running program can't be overwritten, only replaced.
    let _ = fs::remove_file(&copy);
    fs::copy(binary, &copy)?;
    Ok(copy)
}
