//! Simulates the controllers of two management hubs, so that the example does not need the product.
//!
//! The program reconciles all objects of both hubs several times per second. It has the phases and fields of the real
//! controllers, and its own messages.

mod api;
mod clusters;
mod data;
mod objects;
mod problems;
mod restores;
mod schedules;
mod simulation;
#[cfg(test)]
mod tests;
mod timing;
mod velero;

use std::{path::PathBuf, process::ExitCode, time::Duration};

use anyhow::{Context, Result};
use clap::Parser;

use api::Connection;
use problems::Problems;
use simulation::Simulation;
use timing::{Clock, Timing};

const RECONCILE_INTERVAL: Duration = Duration::from_millis(200);

/// Simulate the controllers of two management hubs.
#[derive(Parser)]
struct Options {
    /// Path of the first hub's kubeconfig.
    #[arg(long)]
    hub_a: PathBuf,
    /// Path of the second hub's kubeconfig.
    #[arg(long)]
    hub_b: PathBuf,
    #[command(flatten)]
    timing: Timing,
}

fn main() -> ExitCode {
    match run(Options::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn run(options: Options) -> Result<()> {
    soak_tls::install_provider();
    let hubs = [Connection::open("hub-a", &options.hub_a).await?, Connection::open("hub-b", &options.hub_b).await?];
    let mut simulation = Simulation { clock: Clock::new(options.timing), problems: Problems::default() };
    println!("simulating the controllers of two hubs");
    loop {
        tokio::select! {
            result = tokio::signal::ctrl_c() => return result.context("failed to install signal handlers"),
            () = tokio::time::sleep(RECONCILE_INTERVAL) => {}
        }
        let known = simulation.problems.history.len();
        if let Err(error) = reconcile(&hubs, &mut simulation).await {
            // The next round retries the operation.
            eprintln!("{error:#}");
        }
        for problem in &simulation.problems.history[known..] {
            println!("transient problem: {problem:?}");
        }
    }
}

async fn reconcile(connections: &[Connection; 2], simulation: &mut Simulation) -> Result<()> {
    let hubs = [connections[0].read().await?, connections[1].read().await?];
    simulation.clock.start_round(chrono::Utc::now());
    for (index, connection) in connections.iter().enumerate() {
        for change in simulation.reconcile(&hubs[index], &hubs[1 - index]) {
            connection.apply(&change).await?;
        }
    }
    Ok(())
}
