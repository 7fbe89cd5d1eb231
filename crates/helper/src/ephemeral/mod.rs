//! Programs that run in an ephemeral container, next to the processes of a target container and with its user.
//!
//! This folder may use `soak-api`, `soak-analysis` and `soak-pprof`. It needs no privileges.

pub mod inspect;
mod target;

use std::{fs, path::Path};

use clap::Args;
use rustix::process::{Pid, Signal, kill_process};

use crate::ExitStatus;

pub use target::User;

/// File whose content becomes the message in the status of the container.
const TERMINATION_LOG: &str = "/dev/termination-log";

/// Returns an exit status, and leaves a message for the operator.
fn exit(status: ExitStatus, message: &str) -> ExitStatus {
    eprintln!("{message}");
    // Outside of a container, the message is only printed.
    _ = fs::OpenOptions::new()
        .write(true)
        .open(TERMINATION_LOG)
        .and_then(|mut file| std::io::Write::write_all(&mut file, message.as_bytes()));
    status
}

/// Arguments of the program that ends another one. The API of Kubernetes can't stop an ephemeral container.
#[derive(Clone, Debug, Args)]
pub struct Stop {
    /// Value of the option `--key` of the other program.
    pub key: String,
}

impl Stop {
    pub(crate) fn run(&self) -> ExitStatus {
        let arguments = format!("\0--key\0{}\0", self.key);
        let has_key = |pid: &u32| {
            let command = fs::read(Path::new("/proc").join(pid.to_string()).join("cmdline")).unwrap_or_default();
            String::from_utf8_lossy(&command).contains(&arguments)
        };
        for pid in target::all_pids().filter(has_key).filter_map(|pid| Pid::from_raw(pid.try_into().ok()?)) {
            // A stopped process handles no signal.
            if let Err(error) = kill_process(pid, Signal::TERM).and_then(|()| kill_process(pid, Signal::CONT))
                && error != rustix::io::Errno::SRCH
            {
                return exit(ExitStatus::Failure, &format!("failed to stop {}: {error}", self.key));
            }
        }
        ExitStatus::Success
    }
}
