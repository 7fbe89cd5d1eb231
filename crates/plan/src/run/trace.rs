//! IDs of the spans of a run. They follow from the position in the run, so a pod knows its parent span before that is exported, and a
//! restarted operator continues the same trace.

use sha2::{Digest, Sha256};

use crate::StepKey;
use soak_api::checkpoint::SectionKind;

/// Trace of a run attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trace(pub u128);

impl Trace {
    pub fn new(run_uid: &str, run_attempt: u32) -> Self {
        Self(hash(&format!("{run_uid}/{run_attempt}")))
    }

    /// Returns the ID of the root span.
    pub fn run(self) -> u64 {
        self.span("")
    }

    pub fn section(self, section: SectionKind, cycle: u32) -> u64 {
        self.span(&format!("{section:?}/{cycle}"))
    }

    pub fn phase(self, section: SectionKind, cycle: u32, phase: &str) -> u64 {
        self.span(&format!("{section:?}/{cycle}/{phase}"))
    }

    pub fn step(self, StepKey { section, cycle, phase, step, attempt, .. }: &StepKey) -> u64 {
        self.span(&format!("{section:?}/{cycle}/{phase}/{step}#{attempt}"))
    }

    /// Returns the ID of the span of the fault that a step attempt has injected.
    pub fn fault(self, key: &StepKey) -> u64 {
        self.span(&self.step(key).to_string())
    }

    /// Returns the environment variable with which the spans of a program become children of a span, as W3C Trace Context defines it.
    pub fn parent_variable(self, span: u64) -> (&'static str, String) {
        ("TRACEPARENT", format!("00-{:032x}-{span:016x}-01", self.0))
    }

    fn span(self, position: &str) -> u64 {
        (hash(&format!("{}/{position}", self.0)) >> 64) as u64
    }
}

fn hash(text: &str) -> u128 {
    Sha256::digest(text).iter().take(16).fold(0, |number, byte| number << 8 | u128::from(*byte))
}
