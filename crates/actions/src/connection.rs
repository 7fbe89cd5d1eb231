//! Reads the headers, credentials and certificates of a request from Secrets and ConfigMaps.

use std::fmt;

use base64::{Engine, engine::general_purpose::STANDARD};
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::Api;

use soak_api::{
    Reason,
    spec::{
        connection::{Connection, KeyRef, ValueSource},
        step::Header,
    },
};
use soak_net::{
    cluster::{
        client::{Account, ImpersonatingClients},
        error::{ApiFailure, Class},
        object::is_path_segment,
    },
    request::{Request, RequestFailure},
};

/// Maximum length of a value in bytes. A bundle of all public authorities fits.
const MAX_VALUE: usize = 256 << 10;

/// Secrets and ConfigMaps of the operator's cluster. The default has none.
#[derive(Clone, Default)]
pub struct Secrets(Option<ImpersonatingClients>);

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secrets").finish_non_exhaustive()
    }
}

/// Values of a [`Connection`].
pub(crate) struct Access {
    pub(crate) headers: Vec<Header>,
    tls: soak_tls::Settings,
}

impl Access {
    /// Returns a request with these headers and certificates, or a message that starts with the name of the invalid field.
    pub(crate) fn request(self, url: &str, method: Option<&str>, body: Option<String>) -> Result<Request, String> {
        let headers = self.headers.iter().map(|Header { name, value }| (name.as_str(), value.as_str()));
        Ok(Request::new(url, method, headers, body, None)?.with_tls(self.tls))
    }
}

impl Secrets {
    /// Returns the Secrets that these clients can read.
    pub const fn new(clients: ImpersonatingClients) -> Self {
        Self(Some(clients))
    }

    /// Reads the values of a connection with the permissions of an account. Each request reads them again, so they can be rotated during a run.
    pub(crate) async fn resolve(
        &self,
        account: &Account,
        connection: Connection<'_>,
    ) -> Result<Access, RequestFailure> {
        let Connection { headers: fields, auth, tls, ca_bundle } = connection;
        let read = async |field: &str, source: &ValueSource| {
            Box::pin(self.read(account, source)).await.map_err(|failure| RequestFailure {
                reason: failure.class.reason(),
                message: format!("{field}: {failure}"),
                transient: failure.class.is_transient(),
            })
        };
        if let Err((field, problem)) = connection.check() {
            return Err(RequestFailure {
                reason: Reason::Invalid,
                message: format!("{field}: {problem}"),
                transient: false,
            });
        }
        let mut headers = Vec::new();
        for header in fields {
            let value = match &header.value_from {
                Some(source) => read("headers", source).await?,
                None => header.value.clone().unwrap_or_default(),
            };
            headers.push(Header { name: header.name.clone(), value });
        }
        let mut authorize = |value| headers.push(Header { name: "authorization".into(), value });
        if let Some(source) = auth.and_then(|auth| auth.bearer_token.as_ref()) {
            authorize(format!("Bearer {}", read("auth.bearerToken", source).await?));
        }
        if let Some(secret) = auth.and_then(|auth| auth.basic.as_ref()) {
            let user = read("auth.basic", &secret.key("username")).await?;
            let password = read("auth.basic", &secret.key("password")).await?;
            authorize(format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))));
        }
        let tls = tls.cloned().unwrap_or_default();
        let mut settings = soak_tls::Settings {
            authorities: tls.ca_bundle.or(ca_bundle.map(str::to_owned)),
            client: None,
            server_name: tls.server_name,
            skips_verification: tls.insecure_skip_verify,
        };
        if let Some(source) = &tls.ca_bundle_from {
            settings.authorities = Some(read("tls.caBundleFrom", source).await?);
        }
        if let Some(secret) = &tls.client_certificate {
            let field = "tls.clientCertificate";
            settings.client =
                Some((read(field, &secret.key("tls.crt")).await?, read(field, &secret.key("tls.key")).await?));
        }
        Ok(Access { headers, tls: settings })
    }

    async fn read(&self, account: &Account, source: &ValueSource) -> Result<String, ApiFailure> {
        let invalid = |message: String| ApiFailure::definite(Class::Invalid, message);
        let reference = source.secret_key_ref.as_ref().or(source.config_map_key_ref.as_ref());
        // Other names would change the URL of the request.
        let (Some(clients), Some(KeyRef { name, key })) = (&self.0, reference.filter(|it| is_path_segment(&it.name)))
        else {
            return Err(invalid("must name a Secret or a ConfigMap".into()));
        };
        let client = clients.client(account).map_err(|error| invalid(error.to_string()))?;
        let (kind, value) = if source.secret_key_ref.is_some() {
            let data = Api::<Secret>::namespaced(client, &account.namespace).get(name).await?.data;
            ("Secret", data.and_then(|mut data| String::from_utf8(data.remove(key)?.0).ok()))
        } else {
            let data = Api::<ConfigMap>::namespaced(client, &account.namespace).get(name).await?.data;
            ("ConfigMap", data.and_then(|mut data| data.remove(key)))
        };
        // Files from which Secrets are created usually end with a line break.
        let value = value.filter(|it| it.len() <= MAX_VALUE).map(|it| it.trim_end_matches(['\r', '\n']).to_owned());
        value.ok_or_else(|| invalid(format!("{kind} {name} must have the key {key} with at most 256 KiB of text")))
    }
}

/// Returns the response that stands for a failed request.
pub(crate) fn empty_response(error: &str) -> serde_json::Value {
    serde_json::json!({"status": 0, "headers": {}, "body": "", "json": null, "error": error})
}
