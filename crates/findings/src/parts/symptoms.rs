//! Few words for a finding in the row of its part. Its own lines have the figures.

use soak_api::findings::FindingKind;

/// Returns `None` for a gap.
pub(super) const fn describe(kind: FindingKind) -> Option<&'static str> {
    Some(match kind {
        FindingKind::LostRequests => "lost requests",
        FindingKind::Residue => "a fault leaves something behind",
        FindingKind::NoRecovery => "didn't recover",
        FindingKind::Leak | FindingKind::SlowLeak => "a resource keeps growing",
        FindingKind::Spin => "stays busy without requests",
        FindingKind::Crash => "a pod crashed",
        FindingKind::OutOfMemory => "a pod ran out of memory",
        FindingKind::KilledByProbe => "a probe killed a pod",
        FindingKind::RemovedByProbe => "a probe removed healthy pods",
        FindingKind::WrongResponse => "some had wrong data",
        FindingKind::EmptySuccess => "some are empty while a dependency is down",
        FindingKind::LostWrite => "some are lost",
        FindingKind::DuplicateWrite => "some are stored twice",
        FindingKind::DelayedWrite => "some can't be read at once",
        FindingKind::GrowingQueue => "the memory keeps growing",
        FindingKind::StaleConnections => "requests failed on dead connections",
        FindingKind::SlowRecovery => "the recovery is slow",
        FindingKind::HungRequests => "requests hang",
        FindingKind::BlockingDependency => "an optional dependency blocks requests",
        FindingKind::StoppedConsumer => "a connection never returned",
        FindingKind::SlowStart => "the start is slow",
        FindingKind::IgnoredSigterm => "a pod didn't stop in time",
        FindingKind::ShortKeepAlive => "closes idle connections early",
        FindingKind::OversizedHeap => "the heap limit is too high",
        FindingKind::BlockedDrain => "the disruption budget blocks each drain",
        FindingKind::GrowingFiles => "files pile up",
        FindingKind::LogMatch => "a pod logged an error",
        FindingKind::ChangedResponse => "the new version responds differently",
        FindingKind::Regression => "slower or more expensive than before",
        FindingKind::CheckFailed => "exceeded a limit",
        FindingKind::AlertFired | FindingKind::StepFailed | FindingKind::Other => "didn't finish",
        FindingKind::BusyNode
        | FindingKind::Incomplete
        | FindingKind::Undecided
        | FindingKind::Unproven
        | FindingKind::NotTested => return None,
    })
}
