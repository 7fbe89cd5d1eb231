//! Server-side dry runs of steps.

use serde_json::Value;

use crate::steps::objects::object::{ObjectClient, ObjectError, PatchKind, WriteMode};
use soak_net::cluster::error::ApiFailure;
use soak_plan::StepResult;

/// Reason why a dry run did not succeed.
#[expect(clippy::large_enum_variant, reason = "the caller takes it apart at once")]
pub(crate) enum DryRunError {
    /// The step depends on values or objects that exist only during the run.
    NotPossible,
    /// The API server rejected the request.
    Rejected(ApiFailure),
    /// The step is invalid.
    Invalid(StepResult),
}

impl From<ObjectError> for DryRunError {
    fn from(error: ObjectError) -> Self {
        match error {
            ObjectError::Invalid(result) => Self::Invalid(result),
            ObjectError::Request(failure) => Self::Rejected(failure),
        }
    }
}

impl From<StepResult> for DryRunError {
    fn from(result: StepResult) -> Self {
        Self::Invalid(result)
    }
}

pub(crate) async fn create(target: &ObjectClient, manifest: &Value) -> Result<(), DryRunError> {
    to_result(target.create(manifest, WriteMode::DryRun).await)
}

pub(crate) async fn patch(
    target: &ObjectClient,
    kind: PatchKind,
    subresource: Option<&str>,
    patch: &Value,
) -> Result<(), DryRunError> {
    to_result(target.patch(kind, subresource, patch, WriteMode::DryRun).await)
}

fn to_result<T>(result: Result<T, ApiFailure>) -> Result<(), DryRunError> {
    result.map(|_| ()).map_err(DryRunError::Rejected)
}
