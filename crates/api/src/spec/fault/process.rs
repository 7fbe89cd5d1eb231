//! `process`: sends signals to the processes of a container.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec};

/// Signal for the processes of a container.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Signal {
    /// Pauses the processes until the fault ends. They then continue with `SIGCONT`.
    #[default]
    #[serde(rename = "SIGSTOP")]
    Stop,
    /// Ends the processes immediately.
    #[serde(rename = "SIGKILL")]
    Kill,
    /// Requests the processes to terminate.
    #[serde(rename = "SIGTERM")]
    Term,
    /// Interrupts the processes.
    #[serde(rename = "SIGINT")]
    Int,
    /// Usually reloads the configuration.
    #[serde(rename = "SIGHUP")]
    Hup,
    /// Usually ends the processes with a core dump.
    #[serde(rename = "SIGQUIT")]
    Quit,
    /// First signal with a meaning that the program defines.
    #[serde(rename = "SIGUSR1")]
    Usr1,
    /// Second signal with a meaning that the program defines.
    #[serde(rename = "SIGUSR2")]
    Usr2,
}

/// Fault that sends a signal to all processes of a container. A helper pod on the node sends it, because the first process of a container
/// ignores `SIGKILL` and `SIGSTOP` from inside the container.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProcessFault {
    /// Name of the container. Defaults to the one that `kubectl exec` uses, but skips the proxy of a service mesh.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub container: Option<String>,
    /// Signal to send. `SIGSTOP` (default) pauses the processes until the fault ends. `SIGKILL`, `SIGTERM`, `SIGINT`, `SIGHUP`, `SIGQUIT`,
    /// `SIGUSR1` and `SIGUSR2` are sent once.
    #[serde(default)]
    pub signal: Signal,
}

impl FaultSpec for ProcessFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = Some(("v1", "Pod"));

    fn lifetime(&self) -> FaultLifetime {
        if self.signal == Signal::Stop { FaultLifetime::UntilReverted } else { FaultLifetime::Instant }
    }
}
