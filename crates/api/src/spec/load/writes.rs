//! Writes of an HTTP load, which its first worker reads back.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// Writes with unique strings, which show whether the service loses or duplicates data.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Writes {
    /// Requests that create an item. They take turns.
    #[schemars(length(min = 1, max = 8))]
    pub requests: Vec<WriteRequest>,
    /// Number of writes per minute. Defaults to 180.
    #[schemars(range(min = 1, max = Writes::MAX_PER_MINUTE))]
    pub per_minute: Option<u32>,
    /// Maximum number of writes. Defaults to 10,000.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub limit: Option<u32>,
}

/// Request that creates an item, and the paths of that item.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct WriteRequest {
    /// Name of the request.
    pub name: String,
    /// URL of a `POST`. If it has `{token}`, the method is `PUT`.
    #[schemars(length(min = 1, max = 2048))]
    pub url: String,
    /// Body in which `{token}` stands for the unique string.
    #[schemars(length(min = 1, max = 65536))]
    pub body: String,
    /// Path that returns the item, with `{id}` for its ID.
    #[schemars(length(min = 1, max = 2048))]
    pub read_path: String,
    /// Path of the list in which duplicates show.
    #[schemars(length(min = 1, max = 2048))]
    pub list_path: Option<String>,
    /// Text that the read must contain in the end, such as `"status":"done"`. It makes each write a job. Whitespace doesn't count.
    #[schemars(length(min = 1, max = 256))]
    pub until: Option<String>,
    /// Whether a `DELETE` of `readPath` removes the item afterward. Defaults to true.
    pub delete: Option<bool>,
}

impl Writes {
    /// Maximum number of requests.
    pub const MAX_REQUESTS: usize = 8;
    /// Default of `perMinute`.
    pub const DEFAULT_PER_MINUTE: u32 = 180;
    /// Maximum of `perMinute`.
    pub const MAX_PER_MINUTE: u32 = 600;
    /// Default of `limit`.
    pub const DEFAULT_LIMIT: u32 = 10_000;
}
