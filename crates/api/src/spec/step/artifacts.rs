//! Files that pods produce.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// Default directory for the artifacts of a container.
pub const DEFAULT_DIRECTORY: &str = "/soak/artifacts";
/// Default maximum size of the artifacts of a step attempt, in bytes.
pub const DEFAULT_MAX_BYTES: u64 = 5 * 1024 * 1024;
/// Largest value of `maxBytes`. The size is measured before compression.
pub const LARGEST_MAX_BYTES: u64 = 32 * 1024 * 1024;

/// Files that a pod produces. They are stored in the object store, whether the step succeeds or fails.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Artifacts {
    /// Directory in the first container whose files are stored. The path is also in `SOAK_ARTIFACTS`. Defaults to `/soak/artifacts`.
    #[schemars(length(max = 512))]
    pub directory: Option<String>,
    /// Patterns for the files to store, such as `*.json` or `screens/**`. `*` and `?` match characters of one name, `**` matches any number
    /// of directories. Defaults to all files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 256)))]
    pub paths: Vec<String>,
    /// Maximum total size of the files in bytes, up to 33554432 (32 MiB). Defaults to 5242880 (5 MiB). After compression, at most 5 MiB are
    /// stored.
    #[schemars(range(min = 1, max = 33_554_432))]
    pub max_bytes: Option<u64>,
}

impl Artifacts {
    /// Returns the maximum total size of the files in bytes.
    pub fn max_bytes(&self) -> u64 {
        self.max_bytes.unwrap_or(DEFAULT_MAX_BYTES).min(LARGEST_MAX_BYTES)
    }
}
