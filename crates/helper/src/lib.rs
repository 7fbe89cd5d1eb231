//! Programs of the operator's image that run in other pods. The node helper pauses the processes of a container, sends signals to them, uses up
//! its limits, or blocks or slows the traffic of a pod. [`artifacts`] prints the files of a step. The programs in [`ephemeral`] run inside of a pod. The workers of loads are in [`soak_load`].
//!
//! These programs are part of the operator's binary, so that one image is enough. The node helper does not use the Kubernetes API: its
//! arguments name a container, an action and a deadline. The helper reverts its fault even if the operator is down, and succeeds only after
//! it has confirmed this. If a helper is killed, another one reverts the fault ([`HelperMode::Undo`]) without any state of the first.
//!
//! This crate may use `soak-load`, `soak-pprof`, `soak-analysis` and `soak-api`, but no client of a cluster.

pub mod artifacts;
mod canary;
pub mod ephemeral;
mod node;
mod sockets;
mod stress;
mod tcp_info;

use std::{
    fs::File,
    io::Write,
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::Subcommand;

use soak_api::status::injection::FaultFigures;
use soak_load::Delivery;

pub use canary::Canary;
pub use node::{HelperAction, HelperMode, NodeHelper, Peer, Prefix};
pub use stress::Stress;

/// Path of the binary in the operator's image.
pub const PROGRAM: &str = "/soak-operator";

/// File whose content becomes the message in the status of the container.
const TERMINATION_LOG: &str = "/dev/termination-log";

/// Prints a message, and leaves it for the operator. Outside of a container, it is only printed.
fn leave_message(message: &str) {
    eprintln!("{message}");
    _ = File::options()
        .write(true)
        .truncate(true)
        .open(TERMINATION_LOG)
        .and_then(|mut file| file.write_all(message.as_bytes()));
}

fn report_figures(figures: &FaultFigures) {
    leave_message(&serde_json::json!(figures).to_string());
}

/// Exit code of a helper.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitStatus {
    /// The fault was reverted. For [`HelperMode::Check`]: the fault is active.
    Success = 0,
    /// The fault may still exist. For [`HelperMode::Check`]: the fault is not active.
    Failure = 1,
    /// The container no longer exists, and neither does the fault.
    TargetMissing = 3,
    /// The fault was not injected.
    NotStarted = 4,
    /// The fault was reverted early, because the helper was stopped or another client removed the fault.
    Interrupted = 5,
    /// The fault was injected, and then ended with its container.
    TargetLost = 6,
    /// The target of an ephemeral container has the [user](ephemeral::User) in the termination message, so another container is needed.
    OtherUser = 7,
}

impl ExitStatus {
    /// Returns the status that an exit code stands for.
    pub fn from_code(code: i32) -> Self {
        // `clap` exits with this code if the arguments are invalid.
        if code == 2 {
            return Self::NotStarted;
        }
        let known = [
            Self::Success,
            Self::TargetMissing,
            Self::NotStarted,
            Self::Interrupted,
            Self::TargetLost,
            Self::OtherUser,
        ];
        known.into_iter().find(|status| *status as i32 == code).unwrap_or(Self::Failure)
    }
}

impl From<ExitStatus> for ExitCode {
    fn from(status: ExitStatus) -> Self {
        Self::from(status as u8)
    }
}

#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// Change the processes or the network of a container on this node.
    #[command(hide = true)]
    NodeHelper(NodeHelper),
    /// Test whether a NetworkPolicy blocks the traffic of this pod.
    #[command(hide = true)]
    Canary(Canary),
    /// Use CPU, memory or disk.
    #[command(hide = true)]
    Stress(Stress),
    /// Print the files that a step leaves behind.
    #[command(hide = true)]
    Artifacts(artifacts::Artifacts),
    /// Measure the resources of another container of this pod.
    #[command(hide = true)]
    Inspect(ephemeral::inspect::Inspect),
    /// Fill a volume.
    #[command(hide = true)]
    Fill(ephemeral::Fill),
    /// Impair or break the connections of this pod.
    #[command(hide = true)]
    Network(ephemeral::Network),
    /// Report the user of another container of this pod.
    #[command(hide = true)]
    FindUser { container: String },
    /// End the program of another ephemeral container.
    #[command(hide = true)]
    Stop(ephemeral::Stop),
    /// Send a part of a load.
    #[command(hide = true)]
    Load { config: PathBuf },
    /// Send a pod a dose of clients that misbehave.
    #[command(hide = true)]
    Clients { config: PathBuf },
    /// Copy this program to a file.
    #[command(hide = true)]
    Install { path: PathBuf },
}

/// Runs a program.
pub fn main(command: Command) -> ExitCode {
    match command {
        Command::NodeHelper(helper) => block_on(node::run(&helper)),
        Command::Canary(canary) => canary.run().into(),
        Command::Stress(stress) => block_on(stress.run()),
        Command::Artifacts(artifacts) => block_on(artifacts.run()),
        Command::Inspect(inspect) => block_on(inspect.run()),
        Command::Fill(fill) => block_on(fill.run()),
        Command::Network(network) => block_on(network.run()),
        Command::FindUser { container } => ephemeral::report_user(&container).into(),
        Command::Stop(stop) => stop.run().into(),
        Command::Load { config } => soak_load::main(&config),
        Command::Clients { config } => send_dose(&config).into(),
        Command::Install { path } => soak_load::install(&path),
    }
}

fn send_dose(config: &Path) -> ExitStatus {
    let read = std::fs::read(config).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
    let dose = read.map_err(|error| format!("failed to read {}: {error}", config.display()));
    // The operator reads the cause from the figures, so a dose that can't be sent is one that didn't arrive.
    let Delivery { arrived, responses, error, mix_ups } = dose
        .and_then(|dose| soak_load::send_dose(&dose))
        .unwrap_or_else(|error| Delivery { error: Some(error), ..Delivery::default() });
    report_figures(&FaultFigures {
        clients: Some(arrived),
        responses: Some(responses),
        mix_ups,
        error,
        ..FaultFigures::default()
    });
    ExitStatus::Success
}

fn block_on(program: impl Future<Output = impl Into<ExitCode>>) -> ExitCode {
    match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime.block_on(program).into(),
        Err(error) => {
            eprintln!("failed to start the runtime: {error}");
            ExitStatus::NotStarted.into()
        }
    }
}

/// Parses the command of a container.
pub fn parse_command(arguments: &serde_json::Value) -> Result<Command, clap::Error> {
    #[derive(clap::Parser)]
    struct Program {
        #[command(subcommand)]
        command: Command,
    }
    let arguments = arguments.as_array().into_iter().flatten().filter_map(serde_json::Value::as_str);
    <Program as clap::Parser>::try_parse_from(arguments).map(|program| program.command)
}
