//! Records generated soaks from outside of the operator, and judges the recordings again with its code (docs/development/replay.md).
//!
//! [`record`] follows a run on a cluster and writes a [`recording`]. [`replay`] gives that to the engine, and [`corpus`] compares the
//! verdicts of all recordings with the expected ones.

mod corpus;
mod record;
mod recording;
mod replay;

use std::{path::PathBuf, process::ExitCode};

use anyhow::Result;
use clap::Parser;

#[derive(Parser)]
#[command(name = "soak-replay")]
enum Command {
    /// Wait for a run, and record it until it has finished.
    Record(record::Options),
    /// Judge recordings, and print what differs from the expected findings. The last line is JSON.
    Judge {
        /// Directory with the recordings and `expected.yaml`.
        directory: PathBuf,
        /// Names of recordings, whose findings and gaps are then printed. Defaults to all.
        names: Vec<String>,
    },
}

fn main() -> ExitCode {
    match run(Command::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> Result<()> {
    match command {
        Command::Record(options) => {
            // rustls needs a default provider if several are linked.
            soak_tls::install_provider();
            tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(record::run(&options))
        }
        Command::Judge { directory, names } => corpus::judge(&directory, &names),
    }
}
