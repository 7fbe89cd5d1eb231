//! Fields for connecting to a server: headers, credentials and certificates. Their secret values come from the namespace of the run.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use crate::spec::step::is_false;

/// Key of a Secret or ConfigMap in the namespace of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
pub struct KeyRef {
    /// Name of the object.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Key of the value.
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

/// Source of a value, as in the `env` of a container. Exactly one field is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ValueSource {
    /// Key of a Secret.
    pub secret_key_ref: Option<KeyRef>,
    /// Key of a ConfigMap.
    pub config_map_key_ref: Option<KeyRef>,
}

/// HTTP header. Exactly one of `value` and `valueFrom` is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct RequestHeader {
    /// Name of the header.
    #[schemars(length(min = 1, max = 256))]
    pub name: String,
    /// Value of the header.
    #[schemars(length(max = 4096))]
    pub value: Option<String>,
    /// Secret or ConfigMap with the value of the header.
    pub value_from: Option<ValueSource>,
}

/// Secret with well-known keys in the namespace of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct NamedSecret {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: String,
}

impl NamedSecret {
    /// Returns the source of one key.
    pub fn key(&self, key: &str) -> ValueSource {
        let secret_key_ref = Some(KeyRef { name: self.secret_name.clone(), key: key.into() });
        ValueSource { secret_key_ref, config_map_key_ref: None }
    }
}

/// Credentials for the header `Authorization`. Exactly one field is set.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Auth {
    /// Secret with a bearer token.
    pub bearer_token: Option<ValueSource>,
    /// Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
    pub basic: Option<NamedSecret>,
}

/// Certificates for URLs with the scheme `https`.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Tls {
    /// PEM certificates of the certificate authorities that are trusted in addition to the public ones.
    #[schemars(length(max = 65536))]
    pub ca_bundle: Option<String>,
    /// Secret or ConfigMap with these certificates, instead of `caBundle`.
    pub ca_bundle_from: Option<ValueSource>,
    /// Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
    pub client_certificate: Option<NamedSecret>,
    /// Name that the certificate of the server must have. Defaults to the host of the URL.
    #[schemars(length(min = 1, max = 253))]
    pub server_name: Option<String>,
    /// Whether to accept any certificate of the server, such as a self-signed one.
    #[serde(default, skip_serializing_if = "is_false")]
    pub insecure_skip_verify: bool,
}

/// Fields of a step, probe or monitor that say how it connects.
#[derive(Clone, Copy, Debug)]
pub struct Connection<'a> {
    /// Headers of the request.
    pub headers: &'a [RequestHeader],
    /// Credentials.
    pub auth: Option<&'a Auth>,
    /// Certificates.
    pub tls: Option<&'a Tls>,
    /// Short form of `tls.caBundle`.
    pub ca_bundle: Option<&'a str>,
}

impl Connection<'_> {
    /// Checks that each value has one source.
    pub fn check(&self) -> Result<(), Problem> {
        self.headers.iter().try_for_each(RequestHeader::check).map_err(|(_, problem)| ("headers", problem))?;
        self.auth.map_or(Ok(()), Auth::check).map_err(|(_, problem)| ("auth", problem))?;
        self.tls.map_or(Ok(()), Tls::check).map_err(|(_, problem)| ("tls", problem))?;
        if self.tls.is_some() && self.ca_bundle.is_some() {
            return Err(("caBundle", "must not be set together with tls; move it to tls.caBundle"));
        }
        Ok(())
    }
}

/// Path of an invalid field below the checked value, and what the field accepts. The schema has no rules for these fields, because each
/// rule slows down all writes of a run.
pub type Problem = (&'static str, &'static str);

const ONE_SOURCE: &str = "exactly one of secretKeyRef and configMapKeyRef is required";

impl ValueSource {
    /// Returns whether exactly one field is set.
    pub const fn is_valid(&self) -> bool {
        self.secret_key_ref.is_some() != self.config_map_key_ref.is_some()
    }
}

impl RequestHeader {
    /// Checks that the header has one value.
    pub const fn check(&self) -> Result<(), Problem> {
        match (&self.value, &self.value_from) {
            (Some(_), None) => Ok(()),
            (None, Some(source)) if source.is_valid() => Ok(()),
            (None, Some(_)) => Err(("valueFrom", ONE_SOURCE)),
            _ => Err(("value", "exactly one of value and valueFrom is required")),
        }
    }
}

impl Auth {
    /// Checks that there is one kind of credentials.
    pub const fn check(&self) -> Result<(), Problem> {
        match (&self.bearer_token, &self.basic) {
            (None, Some(_)) => Ok(()),
            (Some(source), None) if source.is_valid() => Ok(()),
            (Some(_), None) => Err(("bearerToken", ONE_SOURCE)),
            _ => Err(("bearerToken", "exactly one of bearerToken and basic is required")),
        }
    }
}

impl Tls {
    /// Checks that the fields don't contradict each other.
    pub const fn check(&self) -> Result<(), Problem> {
        match (&self.ca_bundle, &self.ca_bundle_from) {
            (Some(_), Some(_)) => Err(("caBundleFrom", "must not be set together with caBundle")),
            (_, Some(source)) if !source.is_valid() => Err(("caBundleFrom", ONE_SOURCE)),
            (Some(_), _) | (_, Some(_)) if self.insecure_skip_verify => {
                Err(("insecureSkipVerify", "must not be set together with a CA bundle, which it would ignore"))
            }
            _ => Ok(()),
        }
    }
}
