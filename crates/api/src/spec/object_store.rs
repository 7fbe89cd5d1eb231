//! Object store for the results of a run.
#![expect(clippy::struct_field_names, reason = "the fields of a retention are limits, and manifests use their names")]

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use crate::Duration;

/// Default maximum number of records that wait for the object store.
pub const DEFAULT_MAX_PENDING_RECORDS: u32 = 20;

/// Location and credentials of an object store.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "has(self.secretName) || !has(self.endpoint) && !has(self.region)",
    "endpoint and region require secretName, because the operator's own credentials are only for servers that the administrator sets"
))]
pub struct ObjectStore {
    /// URL of the directory for results: `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://ACCOUNT/CONTAINER/PREFIX`, or `file:///PREFIX`
    /// for the operator's volume.
    #[schemars(
        length(max = 512),
        regex(pattern = r"^((s3|gs)://[-._A-Za-z0-9]+|az://[-A-Za-z0-9]+/[^/?#]+|file://)(/[^?#]*)?$")
    )]
    pub url: String,
    /// URL of the server, for stores that are compatible with S3 or Azure. Requires `secretName`. Defaults to the public endpoint of the
    /// cloud.
    #[schemars(length(max = 512), regex(pattern = "^https?://"))]
    pub endpoint: Option<String>,
    /// Region of an S3 bucket. Requires `secretName`. Defaults to `us-east-1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), regex(pattern = "^[-a-z0-9]+$"))]
    pub region: Option<String>,
    /// Name of a Secret with the credentials, in the namespace of the run. The run's service account needs permission to read it. If unset,
    /// the operator uses its own cloud identity, if the administrator allows this for the URL.
    #[schemars(length(max = 253))]
    pub secret_name: Option<String>,
    /// Maximum number of records to keep in ConfigMaps while the store is unavailable, from 0 to 200. When it is reached, the run pauses.
    /// Defaults to 20.
    #[schemars(range(max = 200))]
    pub max_pending_records: Option<u32>,
    /// Maximum total size of the logs and artifacts of a run attempt in bytes. If they are larger after a cycle, the files of the oldest
    /// successful cycles are deleted first. Records are always kept. If unset, all files are kept.
    #[schemars(range(min = 1, max = 9_007_199_254_740_991u64))]
    pub max_bytes_per_run: Option<u64>,
    /// Limits for the results of finished runs in the namespace that use the same URL. If unset, all results are kept.
    pub retention: Option<ArchiveRetention>,
}

/// Limits for the results in an object store. When a run finishes, older results that exceed them are deleted.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ArchiveRetention {
    /// Maximum time since the end of a run. Older results are deleted.
    pub max_age: Option<Duration>,
    /// Maximum number of run attempts whose results are kept. The oldest ones are deleted first.
    #[schemars(range(min = 1, max = 100_000))]
    pub max_runs: Option<u32>,
    /// Maximum total size of the results in bytes. The oldest ones are deleted first.
    #[schemars(range(max = 9_007_199_254_740_991u64))]
    pub max_bytes: Option<u64>,
}
