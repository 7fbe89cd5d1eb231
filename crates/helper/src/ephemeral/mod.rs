//! Programs that run in an ephemeral container. Only [`Network`] needs a capability; the others have the user of another container.
//!
//! This folder may use `soak-api`, `soak-analysis`, `soak-pprof`, and the network faults of the node helper.

mod fill;
pub mod inspect;
mod network;
mod stop;
mod target;

use crate::{ExitStatus, leave_message};

pub use fill::{FILLED, Fill};
pub use network::{NETWORK_ACTIVE, Network};
pub use stop::Stop;
pub use target::User;

/// Returns an exit status, and leaves a message for the operator.
fn exit(status: ExitStatus, message: &str) -> ExitStatus {
    leave_message(message);
    status
}

/// Exits with the user of a container.
pub(crate) fn report_user(container: &str) -> ExitStatus {
    target::first_process(container)
        .map_or_else(|status| status, |first| exit(ExitStatus::OtherUser, &first.user.to_string()))
}
