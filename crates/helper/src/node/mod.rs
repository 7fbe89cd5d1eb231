//! Helper that changes the processes or the network of a container from its node.
//!
//! [`lifecycle`] injects, keeps and reverts one of the [`actions`]. This folder may use the stressor, and the processes of the node.

mod actions;
pub(crate) mod background;
pub(crate) mod dns;
pub(crate) mod effect;
mod lifecycle;
mod network;
mod oom_kills;
mod partition;
pub(crate) mod prefix;
mod pressure;
pub(crate) mod process_scope;
pub(crate) mod resolv;
pub(crate) mod shape;
mod signals;

use chrono::{DateTime, Utc};
use clap::{Args, ValueEnum};

pub use actions::HelperAction;
pub(crate) use lifecycle::run;
pub use prefix::Prefix;
pub use shape::Peer;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum HelperMode {
    /// Inject the fault, keep it for its duration, and revert it.
    #[default]
    Make,
    /// Check whether the fault is active.
    Check,
    /// Revert the fault of another helper.
    Undo,
}

/// Arguments of the node helper.
#[derive(Clone, Debug, Args)]
pub struct NodeHelper {
    /// Mode of the helper.
    #[arg(long, value_enum, default_value_t)]
    pub act: HelperMode,
    /// UID of the pod.
    #[arg(long)]
    pub pod: String,
    /// ID of the container, with or without the prefix of the runtime.
    #[arg(long)]
    pub container: String,
    /// Unique name of the fault.
    #[arg(long)]
    pub key: String,
    /// Time after which the fault is not injected.
    #[arg(long)]
    pub not_after: Option<DateTime<Utc>>,
    /// Time at which the fault is reverted at the latest.
    #[arg(long)]
    pub until: Option<DateTime<Utc>>,
    /// Duration of the fault in milliseconds.
    #[arg(long = "for-ms")]
    pub duration_ms: Option<u64>,
    #[command(subcommand)]
    pub action: HelperAction,
}
