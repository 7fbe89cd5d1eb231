//! Reasons why a fault, or the signal of an inspector, is refused.

use soak_api::Reason;
use soak_net::cluster::error::{ApiFailure, Class};
use soak_plan::protocol::injection::TargetSearch;

/// Reason why a fault can't be injected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum InjectionError {
    /// Retrying does not help.
    Permanent {
        /// Machine-readable reason in CamelCase.
        reason: Reason,
        /// Problem and how to fix it.
        message: String,
    },
    /// No object matches. `onNoTarget` determines what happens.
    NoMatch { message: String },
    /// The injection can succeed later.
    Temporary {
        /// Machine-readable reason in CamelCase.
        reason: Reason,
        message: String,
    },
}

impl InjectionError {
    pub(crate) fn permanent(reason: impl Into<Reason>, message: impl Into<String>) -> Self {
        Self::Permanent { reason: reason.into(), message: message.into() }
    }
}

impl From<ApiFailure> for InjectionError {
    fn from(failure: ApiFailure) -> Self {
        let reason = failure.class.reason();
        // GitOps tools apply permissions and service accounts in any order, so they may still be created.
        let may_be_temporary =
            matches!(failure.class, Class::Forbidden | Class::ImpersonationDenied | Class::AccountMissing);
        if failure.class.is_transient() || may_be_temporary {
            Self::Temporary { reason, message: failure.message }
        } else {
            Self::Permanent { reason, message: failure.message }
        }
    }
}

impl From<InjectionError> for TargetSearch {
    fn from(error: InjectionError) -> Self {
        match error {
            InjectionError::Permanent { reason, message } => Self::Rejected { reason, message },
            InjectionError::NoMatch { message } => Self::NoMatch { message },
            InjectionError::Temporary { reason, message } => Self::NotYet { reason, message },
        }
    }
}
