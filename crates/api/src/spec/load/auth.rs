//! Credentials of the built-in generator.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use crate::spec::connection::{NamedSecret, ValueSource};

/// Credentials for the header `Authorization`. Exactly one field is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct LoadAuth {
    /// Secret with a bearer token.
    pub bearer_token: Option<ValueSource>,
    /// Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
    pub basic: Option<NamedSecret>,
    /// Client credentials with which each worker gets and renews a token.
    pub oauth2: Option<OAuth2>,
}

/// Client credentials of OAuth 2. Exactly one of `clientId` and `clientIdFrom` is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct OAuth2 {
    /// URL of the token endpoint.
    #[schemars(length(min = 1, max = 2048))]
    pub token_url: String,
    /// ID of the client.
    #[schemars(length(min = 1, max = 1024))]
    pub client_id: Option<String>,
    /// Secret or ConfigMap with the ID of the client.
    pub client_id_from: Option<ValueSource>,
    /// Secret with the secret of the client.
    pub client_secret_from: ValueSource,
    /// Scopes of the token.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(max = 1024)))]
    pub scopes: Vec<String>,
    /// Audience of the token, which some servers require.
    #[schemars(length(min = 1, max = 2048))]
    pub audience: Option<String>,
}
