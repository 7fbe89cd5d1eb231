//! `dns`: lets the DNS lookups of pods time out.

use kube::api::DynamicObject;

use crate::faults::{FaultContext, FaultKind, InjectionError, mechanisms::helper, selection::parse_ranges};
use soak_api::{spec::fault::DnsFault, status::injection::JournalEntry};

impl FaultKind for DnsFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        let mut arguments = vec!["dns".to_owned()];
        for server in parse_ranges("spec.dns.servers", &self.servers)? {
            arguments.extend(["--server".into(), server]);
        }
        helper::network_entries(ctx, targets, &arguments).await
    }
}
