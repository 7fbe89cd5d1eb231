//! Actions that send signals to the processes of a container.

use std::io;

use clap::{Args, ValueEnum};
use rustix::process;

use super::{Action, ActionState, NodeTask};
use crate::node::signals;

pub(super) struct Pause;

impl Action for Pause {
    fn inject(&self, task: &NodeTask<'_>) -> io::Result<ActionState> {
        Ok(report("paused", signals::stop(task.proc, task.container())?))
    }

    fn is_active(&self, task: &NodeTask<'_>) -> io::Result<bool> {
        // Probes and `kubectl exec` start processes that run during the fault.
        Ok(matches!(signals::count_stopped_and_running(task.proc, task.container())?, (1.., _)))
    }

    fn revert(&self, task: &NodeTask<'_>) -> io::Result<ActionState> {
        Ok(report("resumed", signals::resume(task.proc, task.container())?))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct Signal {
    /// Signal to send.
    #[arg(value_enum, ignore_case = true)]
    name: SignalName,
}

impl Action for Signal {
    fn inject(&self, task: &NodeTask<'_>) -> io::Result<ActionState> {
        Ok(report("signaled", signals::signal_all(task.proc, task.container(), self.name.signal())?))
    }

    fn is_active(&self, _: &NodeTask<'_>) -> io::Result<bool> {
        Ok(false)
    }

    fn revert(&self, _: &NodeTask<'_>) -> io::Result<ActionState> {
        Ok(ActionState::Done("nothing to revert".into()))
    }
}

/// Signals that a process receives once. To stop processes, use [`Pause`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum SignalName {
    Kill,
    Term,
    Int,
    Hup,
    Quit,
    Usr1,
    Usr2,
}

impl SignalName {
    const fn signal(self) -> process::Signal {
        match self {
            Self::Kill => process::Signal::KILL,
            Self::Term => process::Signal::TERM,
            Self::Int => process::Signal::INT,
            Self::Hup => process::Signal::HUP,
            Self::Quit => process::Signal::QUIT,
            Self::Usr1 => process::Signal::USR1,
            Self::Usr2 => process::Signal::USR2,
        }
    }
}

fn report(verb: &str, processes: usize) -> ActionState {
    if processes == 0 {
        ActionState::TargetMissing
    } else {
        ActionState::Done(format!("{verb} processes: {processes}"))
    }
}
