//! Server that receives notifications about a run.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::step::schema;

/// API of the server that receives notifications.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ReceiverType {
    /// Any server that accepts JSON in a POST request.
    #[default]
    Webhook,
    /// Prometheus Alertmanager.
    Alertmanager,
}

/// Server that is notified about the first failed cycle, the first successful cycle after failures, firing alerts, faults that can't be
/// reverted, and the verdict.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = ("!has(self.body) || !has(self.type) || self.type == 'Webhook'", "body requires the type Webhook"))]
pub struct Notifications {
    /// API of the server: `Webhook` (default) or `Alertmanager`.
    #[serde(default, rename = "type")]
    pub type_: ReceiverType,
    /// Name of a Secret in the namespace of the run, which the run's service account can read. The key `url` has the URL of the server, and
    /// the other keys are optional: `token` for a bearer token, or `username` and `password`; `ca.crt` for a private certificate authority;
    /// `tls.crt` and `tls.key` for a certificate of the client.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub secret_name: String,
    /// JSON body of the requests to a webhook. Strings can contain `${...}` with the variables `notification`, `run` and `params`. Defaults to
    /// an event in the format `CloudEvents` 1.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub body: Option<Value>,
}
