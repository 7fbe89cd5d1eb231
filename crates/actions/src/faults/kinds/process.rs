//! `process`: sends signals to the processes of a container.

use kube::api::DynamicObject;

use crate::faults::{FaultContext, FaultKind, InjectionError, mechanisms::helper};
use soak_api::{
    spec::fault::{ProcessFault, Signal},
    status::injection::JournalEntry,
};

/// Returns the helper's argument for a signal, or `None` for a pause.
const fn signal_argument(signal: Signal) -> Option<&'static str> {
    match signal {
        Signal::Stop => None,
        Signal::Kill => Some("kill"),
        Signal::Term => Some("term"),
        Signal::Int => Some("int"),
        Signal::Hup => Some("hup"),
        Signal::Quit => Some("quit"),
        Signal::Usr1 => Some("usr1"),
        Signal::Usr2 => Some("usr2"),
    }
}

impl FaultKind for ProcessFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        let mut entries = Vec::new();
        for (index, pod) in targets.iter().enumerate() {
            let arguments = match signal_argument(self.signal) {
                None => vec!["pause".to_owned()],
                Some(name) => vec!["signal".to_owned(), name.to_owned()],
            };
            let request = helper::HelperRequest {
                container: self.container.as_deref(),
                arguments,
                one_shot: self.signal != Signal::Stop,
                changes_network: false,
            };
            entries.push(helper::entry(ctx, pod, request, index).await?);
        }
        Ok(entries)
    }
}
