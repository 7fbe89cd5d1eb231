//! Whether the system or the test has failed. Reports, exit codes and searches all read this table.

use super::Verdict;
use crate::{
    Reason, RunState,
    checkpoint::{Cause, RunPhase},
};

/// Side that has failed a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blame {
    /// The system under test has missed its criteria.
    System,
    /// The spec or the environment has failed, so the run has no verdict.
    Test,
}

/// Part of the product that asks for the [`Blame`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlameReader {
    /// Reports, histories, notifications, the terminal and the exit code of the plugin.
    Report,
    /// A search, which skips a run whose test has failed.
    Search,
}

impl Verdict {
    /// Returns the side that has failed the run after a number of cycles, or `None` unless the run has failed.
    pub fn blame(&self, cycles: u32, reader: BlameReader) -> Option<Blame> {
        if self.phase != RunPhase::Failed {
            return None;
        }
        // A search asks for a failure under load or faults, so it skips a broken cleanup or script.
        let (blame, in_search) = match (&self.reason, &self.cause) {
            (
                Reason::CriteriaNotMet | Reason::FailurePolicyExceeded | Reason::AlertFiring | Reason::DeadlineExceeded,
                _,
            )
            | (Reason::LoadFailed, Cause::FailedRequests { .. }) => (Blame::System, Blame::System),
            (Reason::CleanupFailed, _) => (Blame::System, Blame::Test),
            // A load that has worked for a cycle fails because its script says so.
            (Reason::LoadFailed, _) if cycles > 0 => (Blame::System, Blame::Test),
            _ => (Blame::Test, Blame::Test),
        };
        Some(if reader == BlameReader::Search { in_search } else { blame })
    }

    /// Returns whether the run has failed because of its spec or its environment, after a number of cycles.
    pub fn is_missing(&self, cycles: u32) -> bool {
        self.blame(cycles, BlameReader::Report) == Some(Blame::Test)
    }
}

impl RunState {
    /// Returns the side that has failed the run, or `None` unless the run has failed.
    pub fn blame(&self, reader: BlameReader) -> Option<Blame> {
        let verdict =
            Verdict { phase: self.phase, reason: self.reason.clone(), message: String::new(), cause: self.cause() };
        verdict.blame(self.cycles.completed, reader)
    }

    /// Returns whether the run has [no verdict](Verdict::is_missing) although it has failed.
    pub fn lacks_verdict(&self) -> bool {
        self.blame(BlameReader::Report) == Some(Blame::Test)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Blame::{System, Test};

    #[test]
    fn failed_load_blames_system_and_search_skips_broken_cleanup_or_script() {
        let requests = Cause::FailedRequests { load: "shop".into() };
        for (reason, cause, cycles, expected) in [
            (Reason::CriteriaNotMet, Cause::Other, 1, [System, System]),
            (Reason::CleanupFailed, Cause::Other, 1, [System, Test]),
            (Reason::LoadFailed, requests, 0, [System, System]),
            (Reason::LoadFailed, Cause::Other, 1, [System, Test]),
            (Reason::LoadFailed, Cause::Other, 0, [Test, Test]),
            (Reason::SetupFailed, Cause::Other, 0, [Test, Test]),
        ] {
            let verdict = Verdict { phase: RunPhase::Failed, reason, cause, message: String::new() };
            let readers = [BlameReader::Report, BlameReader::Search];
            assert_eq!(readers.map(|reader| verdict.blame(cycles, reader).unwrap()), expected, "{verdict:?}");
        }
    }
}
