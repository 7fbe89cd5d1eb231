//! Reasons why a workload can't have a test with some options.

use std::fmt;

use soak_api::{
    advice,
    advice::{Advice, Author, TestOption},
};
use soak_plan::PlanError;

/// Reason why a test doesn't start. It is displayed for the user of a command.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// An option has a wrong value, or is missing.
    Invalid { option: TestOption, problem: Advice },
    /// The workload or its namespace allows no test.
    Impossible(Advice),
    /// A test would lack a part without which it can't succeed.
    RuledOut {
        part: &'static str,
        reason: Advice,
        fix: Advice,
        /// Option that leaves the part out.
        without: Advice,
    },
}

impl Refusal {
    pub fn invalid(option: TestOption, problem: impl Into<Advice>) -> Self {
        Self::Invalid { option, problem: problem.into() }
    }

    /// Returns the message in the words of an author.
    pub fn word(&self, author: Author) -> String {
        let advice = match self.clone() {
            Self::Invalid { option, problem } => advice![option, ": ", problem],
            Self::Impossible(problem) => problem,
            Self::RuledOut { part, reason, fix, without } => {
                advice![
                    format!("{part} can't run, because "),
                    reason,
                    "; ",
                    fix,
                    ", or test without that part: ",
                    without
                ]
            }
        };
        advice.word(author)
    }

    /// Returns the error for a user who has written `spec.test`.
    pub fn in_spec(&self) -> PlanError {
        match self {
            Self::Invalid { option, problem } => {
                PlanError::new(option.name(Author::Manifest), problem.word(Author::Manifest))
            }
            Self::Impossible(_) | Self::RuledOut { .. } => PlanError::new("spec.test", self.word(Author::Manifest)),
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.word(Author::Command))
    }
}
