//! Processes of the helper, with the arguments that the operator gives them.

use std::{
    fs,
    io::{BufRead, BufReader, Lines},
    process::{Child, ChildStdout, Command, Stdio},
};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use crate::pod::{Cgroup, Pod, TARGET};
use soak_api::status::injection::FaultFigures;
use soak_helper::{ExitStatus, PROGRAM, ephemeral::NETWORK_ACTIVE};

const TERMINATION_LOG: &str = "/dev/termination-log";
/// Arguments of a fault that outlasts its scenario.
const LONG_FAULT: [&str; 4] =
    ["--key=test", "--not-after=2200-01-01T00:00:00Z", "--until=2200-01-01T00:00:00Z", "--for-ms=120000"];

/// Place from which a network fault is injected.
#[derive(Clone, Copy)]
pub enum Mode {
    Node,
    Ephemeral,
}

/// Running helper. Dropping it kills the process.
pub struct Helper {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Helper {
    pub fn spawn(command: &mut Command) -> Result<Self> {
        fs::write(TERMINATION_LOG, "")?;
        let mut child = command.stdout(Stdio::piped()).spawn()?;
        let lines = BufReader::new(child.stdout.take().context("stdout is piped")?).lines();
        Ok(Self { child, lines })
    }

    /// Injects a fault from the node, and waits until it is active.
    pub fn on_node(pod: &Pod, action: &[&str]) -> Result<Self> {
        let mut command = Cgroup::top("helper.scope")?.command();
        command.args([PROGRAM, "node-helper", "--pod", &pod.uid, "--container", TARGET]);
        let mut helper = Self::spawn(command.args(LONG_FAULT).args(action))?;
        let line: serde_json::Value = serde_json::from_str(&helper.next_line()?)?;
        ensure!(line["injected"] == true, "the helper printed {line}");
        Ok(helper)
    }

    /// Injects a fault that queues packets, and waits until it is active.
    pub fn shape(pod: &Pod, mode: Mode, options: &[&str]) -> Result<Self> {
        let options = [&["--peer=0.0.0.0/0"], options].concat();
        match mode {
            Mode::Node => Self::on_node(pod, &[&["shape"], &options[..]].concat()),
            Mode::Ephemeral => {
                let mut command = pod.command("ephemeral")?;
                let mut helper = Self::spawn(command.args([PROGRAM, "network"]).args(LONG_FAULT).args(options))?;
                ensure!(helper.next_line()? == NETWORK_ACTIVE, "the fault is not active");
                Ok(helper)
            }
        }
    }

    pub fn next_line(&mut self) -> Result<String> {
        match self.lines.next() {
            Some(line) => Ok(line?),
            None => bail!("the helper exited with {}", self.child.wait()?),
        }
    }

    pub fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Reverts the fault, and returns its figures.
    pub fn revert(self) -> Result<FaultFigures> {
        self.signal(Signal::TERM)?;
        self.expect_exit(ExitStatus::Interrupted)
    }

    /// Waits until the helper has exited, and returns its figures.
    pub fn expect_exit(mut self, expected: ExitStatus) -> Result<FaultFigures> {
        let status = self.child.wait()?;
        ensure!(status.code() == Some(expected as i32), "the helper exited with {status}, which is not {expected:?}");
        let message = fs::read_to_string(TERMINATION_LOG)?;
        Ok(if message.is_empty() { FaultFigures::default() } else { serde_json::from_str(&message)? })
    }
}

impl Drop for Helper {
    fn drop(&mut self) {
        _ = self.child.kill();
        _ = self.child.wait();
    }
}
