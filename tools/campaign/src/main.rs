//! Runs the fault campaign on a cluster. `cargo xtask faults` starts this program, and owns the daemons of that cluster.

use std::{io, path::PathBuf, sync::Arc};

use anyhow::{Context, Result, ensure};
use clap::Parser;

use soak_faults::{
    api::ApiClient,
    campaign,
    session::{Machine, Setup},
    tls::Identity,
};

/// Run the fault campaign. The last line has its statistics.
#[derive(Parser)]
struct Arguments {
    /// Kubeconfig of the administrator.
    #[arg(long)]
    kubeconfig: PathBuf,
    /// Program of the operator.
    #[arg(long)]
    operator: PathBuf,
    /// Program of Toxiproxy.
    #[arg(long)]
    toxiproxy: PathBuf,
    /// Directory for the files of the sessions.
    #[arg(long)]
    directory: PathBuf,
    #[command(flatten)]
    campaign: campaign::Options,
}

/// Process that has started this one. It gets a line for each request, and responds with the error or an empty line.
struct Parent;

impl Parent {
    fn request(request: &str) -> Result<()> {
        // The lock keeps each response with its request.
        let responses = io::stdin().lock();
        println!("machine {request}");
        let error = io::BufRead::lines(responses).next().context("cargo xtask has ended")??;
        ensure!(error.is_empty(), "{error}");
        Ok(())
    }
}

impl Machine for Parent {
    fn restart(&self, daemon: &str) -> Result<()> {
        Self::request(&format!("restart {daemon}"))
    }

    fn signal(&self, daemon: &str, signal: &str) -> Result<()> {
        Self::request(&format!("signal {daemon} {signal}"))
    }

    fn compact(&self) -> Result<()> {
        Self::request("compact")
    }
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let setup = Setup {
        server: ApiClient::from_kubeconfig(&arguments.kubeconfig)?,
        identity: Identity::new()?,
        program: arguments.operator,
        toxiproxy: arguments.toxiproxy,
        disabled_guard: None,
        machine: Arc::new(Parent),
        directory: arguments.directory,
        keep: arguments.campaign.replay.is_some(),
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let statistics = runtime.block_on(campaign::run(setup, &arguments.campaign))?;
    println!("{}", statistics.to_json());
    statistics.check()
}
