//! Ctrl+C, a closed terminal, and the signal with which a CI system cancels a job.

use std::io;

#[cfg(unix)]
use tokio::signal::unix::{Signal, SignalKind, signal};
#[cfg(windows)]
use tokio::signal::windows::{CtrlBreak, CtrlC, ctrl_break, ctrl_c};

/// Interrupts since this value was created. They no longer end the process.
pub(super) struct Interrupts {
    signals: Signals,
    pub(super) has_occurred: bool,
}

impl Interrupts {
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self { signals: Signals::new()?, has_occurred: false })
    }

    pub(super) async fn next(&mut self) {
        self.signals.next().await;
        self.has_occurred = true;
    }
}

#[cfg(unix)]
struct Signals(Vec<Signal>);
#[cfg(windows)]
struct Signals(CtrlC, CtrlBreak);

#[cfg(unix)]
impl Signals {
    fn new() -> io::Result<Self> {
        let hangup = (!ignores_hangup()).then(SignalKind::hangup);
        let kinds = [SignalKind::interrupt(), SignalKind::terminate()].into_iter().chain(hangup);
        Ok(Self(kinds.map(signal).collect::<io::Result<_>>()?))
    }

    async fn next(&mut self) {
        futures::future::select_all(self.0.iter_mut().map(|signal| Box::pin(signal.recv()))).await;
    }
}

#[cfg(windows)]
impl Signals {
    fn new() -> io::Result<Self> {
        Ok(Self(ctrl_c()?, ctrl_break()?))
    }

    async fn next(&mut self) {
        tokio::select! {
            _ = self.0.recv() => {}
            _ = self.1.recv() => {}
        }
    }
}

/// Returns whether the user wants the command to outlast its terminal, as with `nohup`. A handler would undo that.
#[cfg(unix)]
fn ignores_hangup() -> bool {
    use io::IsTerminal;

    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    // Only Linux shows the ignored signals, but `nohup` takes the terminal away from the output everywhere.
    ignored.map_or_else(|| !io::stderr().is_terminal(), |signals| signals & 1 == 1)
}
