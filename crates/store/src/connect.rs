//! Connects to object stores, and checks which stores and credentials a spec can use.

use std::{collections::BTreeMap, fs, io, path::PathBuf, sync::Arc, time::Duration};

use async_trait::async_trait;
use futures::TryStreamExt;
use hyper::{Method, body::Bytes};
use object_store::{
    BackoffConfig, ClientOptions, RetryConfig,
    aws::{AmazonS3Builder, AmazonS3ConfigKey},
    azure::{AzureConfigKey, MicrosoftAzure, MicrosoftAzureBuilder},
    client::{HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService},
    gcp::{GoogleCloudStorageBuilder, GoogleConfigKey},
    local::LocalFileSystem,
    path::Path,
};

use super::{kube_error::StoreError, objects::ObjectStoreClient};
use soak_api::{
    ObjectStore,
    limits::{TooLarge, enforced},
};
use soak_limits::{
    LIMITS,
    fair::NAMESPACE,
    memory::{Input, OutOfMemory},
};
use soak_net::networks::Networks;

/// Maximum duration of a request. Records have at most 512 KiB.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum length of a response from a tenant's object store, in bytes.
const MAX_RESPONSE: usize = 6 << 20;
/// Maximum length of the response to a request that changes files, in bytes. Parsing it can take a hundred times as much memory.
const MAX_WRITE_RESPONSE: usize = 64 << 10;
/// Maximum number of tags and attributes in an XML response. The parser can need 300 bytes for each. S3 lists 1,000 files with up to 30 tags each.
const MAX_XML_TAGS: usize = 40_000;
/// Length to which the body of an error response is truncated, in bytes.
const MAX_ERROR_BODY: usize = 4_096;
/// Maximum length of the header `ETag` in bytes. An upload keeps this header for each of its parts.
const MAX_ETAG: usize = 256;
/// Maximum length of a credential in bytes. Each cached client keeps its credentials.
const MAX_CREDENTIAL: usize = 16 << 10;
/// Maximum length of a SAS token in bytes. A parsed token can take 30 times as much.
const MAX_SAS_TOKEN: usize = 2 << 10;

/// Object stores that a spec can use.
#[derive(Clone, Debug, Default)]
pub struct StoreSettings {
    /// Directory with the contents of `file:` URLs. `None` disables these URLs.
    pub volume_path: Option<PathBuf>,
    /// URLs that can be used with the credentials of this process. This includes all URLs below them.
    pub allowed_urls: Vec<String>,
    /// Client for specs with their own credentials. Without it, such specs can use all servers that this process can reach.
    pub tenant_client: Option<TenantClient>,
}

/// Client that connects only to allowed networks.
#[derive(Clone, Debug)]
pub struct TenantClient {
    /// Client that limits the duration of requests and checks the addresses of host names.
    pub client: reqwest::Client,
    /// Networks for the check of hosts that are addresses.
    pub networks: Networks,
}

/// Creates the client for an object store. `secret` contains the data of the Secret in the spec. Sends no request.
///
/// # Errors
///
/// Returns an error if the spec is invalid or not allowed, or if the Secret has no valid credentials.
pub fn connect(
    spec: &ObjectStore,
    secret: Option<&BTreeMap<String, String>>,
    settings: &StoreSettings,
) -> Result<ObjectStoreClient, StoreError> {
    secret.map_or(Ok(()), check_lengths)?;
    soak_tls::install_provider();
    let (scheme, rest) = spec.url.split_once("://").unwrap_or_default();
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    if scheme != "file" {
        check_hosts(spec, bucket)?;
        if secret.is_none() {
            check_identity(spec, settings)?;
        }
    }
    let mut tenant_client = secret.and(settings.tenant_client.clone());
    let tls = secret.map(soak_tls::Settings::from_secret).filter(|tls| !tls.is_default());
    if let (Some(tenant), Some(tls)) = (&mut tenant_client, tls) {
        tenant.client =
            soak_net::request::bounded_client_with(&tls, REQUEST_TIMEOUT, &tenant.networks).map_err(|problem| {
                StoreError::Permanent(format!(
                    "spec.results.objectStore.secretName: ca.crt, tls.crt or tls.key: {problem}"
                ))
            })?;
    }
    let builder = StoreBuilder { spec, secret, connector: tenant_client.map(TenantConnector) };
    let mut azure = None;
    let (store, prefix): (Store, _) = match scheme {
        "s3" => (builder.s3(bucket)?, prefix),
        "gs" => (builder.gs(bucket)?, prefix),
        "az" => {
            let (container, prefix) = prefix.split_once('/').unwrap_or((prefix, ""));
            (azure.insert(builder.az(bucket, container)?).clone(), prefix)
        }
        "file" => (file_store(settings)?, prefix),
        _ => {
            return Err(StoreError::Permanent(format!(
                "spec.results.objectStore.url: {} is not supported; use an s3, gs, az or file URL",
                spec.url
            )));
        }
    };
    let prefix = Path::parse(prefix.trim_matches('/'))
        .map_err(|error| StoreError::Permanent(format!("spec.results.objectStore.url: {}: {error}", spec.url)))?;
    let mut client = ObjectStoreClient::new(store, prefix, spec.url.clone());
    client.azure = azure;
    Ok(client)
}

type Store = Arc<dyn object_store::ObjectStore>;

/// Returns the store for `file:` URLs.
fn file_store(settings: &StoreSettings) -> Result<Store, StoreError> {
    let Some(volume) = &settings.volume_path else {
        return Err(StoreError::Permanent(
            "spec.results.objectStore.url: this operator has no results volume; \
             use another URL, or ask the administrator to mount one (--results-volume-path)"
                .into(),
        ));
    };
    let unavailable = |error: &dyn std::fmt::Display| {
        StoreError::Transient(format!("failed to open the results volume {}: {error}", volume.display()))
    };
    fs::create_dir_all(volume).map_err(|error| unavailable(&error))?;
    let store = LocalFileSystem::new_with_prefix(volume).map_err(|error| unavailable(&error))?;
    Ok(Arc::new(store.with_automatic_cleanup(true)))
}

/// Creates clients for the object stores of cloud providers.
struct StoreBuilder<'a> {
    spec: &'a ObjectStore,
    /// Data of the Secret. Only credentials are read from it. Other entries could select the identity of the operator or read its files.
    secret: Option<&'a BTreeMap<String, String>>,
    connector: Option<TenantConnector>,
}

impl StoreBuilder<'_> {
    fn s3(&self, bucket: &str) -> Result<Store, StoreError> {
        let mut builder = if self.secret.is_some() { AmazonS3Builder::new() } else { AmazonS3Builder::from_env() }
            .with_bucket_name(bucket)
            .with_client_options(self.client_options())
            .with_retry(retry_config());
        if let Some(region) = self.spec.region.as_deref().or(self.secret.map(|_| "us-east-1")) {
            builder = builder.with_region(region);
        }
        if let Some(endpoint) = &self.spec.endpoint {
            builder = builder.with_endpoint(endpoint).with_allow_http(self.uses_http());
        }
        if self.secret.is_some() {
            builder = builder
                .with_access_key_id(self.require_entry("AWS_ACCESS_KEY_ID")?)
                .with_secret_access_key(self.require_entry("AWS_SECRET_ACCESS_KEY")?);
            if let Some(token) = self.entry("AWS_SESSION_TOKEN") {
                builder = builder.with_config(AmazonS3ConfigKey::Token, token);
            }
        }
        if let Some(guard) = &self.connector {
            builder = builder.with_http_connector(guard.clone());
        }
        Ok(Arc::new(builder.build().map_err(|error| self.invalid_configuration(&error))?))
    }

    fn gs(&self, bucket: &str) -> Result<Store, StoreError> {
        let mut builder = if self.secret.is_some() {
            GoogleCloudStorageBuilder::new()
        } else {
            GoogleCloudStorageBuilder::from_env()
        }
        .with_bucket_name(bucket)
        .with_client_options(self.client_options())
        .with_retry(retry_config());
        if self.secret.is_some() {
            let key = self.require_entry("GOOGLE_SERVICE_ACCOUNT_KEY")?;
            builder = builder.with_config(GoogleConfigKey::ServiceAccountKey, key);
        }
        if let Some(guard) = &self.connector {
            builder = builder.with_http_connector(guard.clone());
        }
        Ok(Arc::new(builder.build().map_err(|error| self.invalid_configuration(&error))?))
    }

    fn az(&self, account: &str, container: &str) -> Result<Arc<MicrosoftAzure>, StoreError> {
        let mut builder =
            if self.secret.is_some() { MicrosoftAzureBuilder::new() } else { MicrosoftAzureBuilder::from_env() }
                .with_account(account)
                .with_container_name(container)
                .with_client_options(self.client_options())
                .with_retry(retry_config());
        if let Some(endpoint) = &self.spec.endpoint {
            builder = builder.with_endpoint(endpoint.clone()).with_allow_http(self.uses_http());
        }
        if self.secret.is_some() {
            for (key, value) in self.azure_credentials()? {
                builder = builder.with_config(key, value);
            }
        }
        if let Some(guard) = &self.connector {
            builder = builder.with_http_connector(guard.clone());
        }
        Ok(Arc::new(builder.build().map_err(|error| self.invalid_configuration(&error))?))
    }

    fn client_options(&self) -> ClientOptions {
        let options = ClientOptions::new().with_timeout(REQUEST_TIMEOUT).with_connect_timeout(CONNECT_TIMEOUT);
        options.with_allow_http(self.uses_http())
    }

    fn uses_http(&self) -> bool {
        let from_environment = std::env::var("AWS_ENDPOINT_URL").ok().filter(|_| self.secret.is_none());
        self.spec
            .endpoint
            .as_ref()
            .or(from_environment.as_ref())
            .is_some_and(|endpoint| endpoint.starts_with("http://"))
    }

    /// Returns the error for an invalid configuration. With a Secret, it omits the message of the builder, which can contain credentials.
    fn invalid_configuration(&self, error: &object_store::Error) -> StoreError {
        let problem =
            if self.secret.is_some() { "the credentials in the Secret are invalid".into() } else { error.to_string() };
        StoreError::Permanent(format!("spec.results.objectStore: {}: {problem}", self.spec.url))
    }

    fn entry(&self, key: &str) -> Option<String> {
        self.secret?.get(key).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
    }

    fn require_entry(&self, key: &str) -> Result<String, StoreError> {
        self.entry(key).ok_or_else(|| self.missing_entry(key))
    }

    fn missing_entry(&self, key: &str) -> StoreError {
        let name = self.spec.secret_name.as_deref().unwrap_or_default();
        StoreError::Permanent(format!("spec.results.objectStore.secretName: Secret {name} must contain {key}"))
    }

    fn azure_credentials(&self) -> Result<Vec<(AzureConfigKey, String)>, StoreError> {
        if let Some(key) = self.entry("AZURE_STORAGE_ACCOUNT_KEY") {
            return Ok(vec![(AzureConfigKey::AccessKey, key)]);
        }
        if let Some(token) = self.entry("AZURE_STORAGE_SAS_TOKEN") {
            return Ok(vec![(AzureConfigKey::SasKey, token)]);
        }
        if self.entry("AZURE_CLIENT_ID").is_none() {
            return Err(self.missing_entry("AZURE_STORAGE_ACCOUNT_KEY, AZURE_STORAGE_SAS_TOKEN or AZURE_CLIENT_ID"));
        }
        Ok(vec![
            (AzureConfigKey::ClientId, self.require_entry("AZURE_CLIENT_ID")?),
            (AzureConfigKey::ClientSecret, self.require_entry("AZURE_CLIENT_SECRET")?),
            (AzureConfigKey::AuthorityId, self.require_entry("AZURE_TENANT_ID")?),
        ])
    }
}

fn check_lengths(secret: &BTreeMap<String, String>) -> Result<(), StoreError> {
    for (key, value) in secret {
        let limit = match key.as_str() {
            "AZURE_STORAGE_SAS_TOKEN" => MAX_SAS_TOKEN,
            "ca.crt" => 4 * MAX_CREDENTIAL,
            _ => MAX_CREDENTIAL,
        };
        if value.len() > limit
            && ["AWS_", "AZURE_", "GOOGLE_", "ca.", "tls."].iter().any(|prefix| key.starts_with(prefix))
        {
            let message = format!("spec.results.objectStore.secretName: {key} must have at most {limit} bytes");
            return Err(StoreError::Permanent(message));
        }
    }
    Ok(())
}

/// Checks the fields that become part of a host name. Other characters could send credentials to a server that a tenant has chosen.
fn check_hosts(spec: &ObjectStore, bucket: &str) -> Result<(), StoreError> {
    let is_name = |text: &str, more: &str| {
        !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || more.contains(c))
    };
    if !is_name(bucket, "._") {
        return Err(StoreError::Permanent(format!(
            "spec.results.objectStore.url: `{bucket}` must contain only letters, digits, `-`, `.` and `_`"
        )));
    }
    match &spec.region {
        Some(region) if !is_name(region, "") => Err(StoreError::Permanent(format!(
            "spec.results.objectStore.region: `{region}` must contain only letters, digits and `-`"
        ))),
        _ => Ok(()),
    }
}

/// Checks whether a spec without a Secret can use the credentials of this process. The server receives tokens with these credentials. So
/// only the environment can select the server, but not the spec.
fn check_identity(spec: &ObjectStore, settings: &StoreSettings) -> Result<(), StoreError> {
    if spec.endpoint.is_some() || spec.region.is_some() {
        return Err(StoreError::Permanent(
            "spec.results.objectStore: endpoint and region require a secretName; \
             without one, the environment sets them (AWS_ENDPOINT_URL, AWS_REGION)"
                .into(),
        ));
    }
    if settings.allowed_urls.iter().any(|allowed| is_below(&spec.url, allowed)) {
        return Ok(());
    }
    Err(StoreError::Permanent(format!(
        "spec.results.objectStore: secretName is required for {}, \
         unless the administrator allows the URL for the operator's own credentials (--results-allowed-urls)",
        spec.url
    )))
}

/// Returns whether a URL is equal to an allowed URL or below it.
fn is_below(url: &str, allowed: &str) -> bool {
    let allowed = allowed.trim_end_matches('/');
    !url.split('/').any(|part| part == "..")
        && url.strip_prefix(allowed).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

fn retry_config() -> RetryConfig {
    RetryConfig {
        backoff: BackoffConfig { init_backoff: Duration::from_millis(100), ..BackoffConfig::default() },
        max_retries: 2,
        retry_timeout: Duration::from_secs(10),
    }
}

/// Connector that uses the restricted client.
#[derive(Clone, Debug)]
struct TenantConnector(TenantClient);

impl HttpConnector for TenantConnector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for TenantConnector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if let Err(refused) = self.0.networks.check_host(request.uri().host().unwrap_or_default()).await {
            return Err(HttpError::new(HttpErrorKind::Request, refused));
        }
        LIMITS.store_requests.run(&NAMESPACE.try_with(Clone::clone).unwrap_or_default(), self.send(request)).await
    }
}

impl TenantConnector {
    /// Sends a request, and reads its response within the limits.
    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let limit = if request.method() == Method::GET { MAX_RESPONSE } else { MAX_WRITE_RESPONSE };
        let is_list = request.uri().query().is_some_and(|query| query.contains("prefix="));
        let (parts, body) = HttpService::call(&self.0.client, request).await?.into_parts();
        if parts.headers.get("etag").is_some_and(|tag| tag.len() > MAX_ETAG) {
            return Err(HttpError::new(HttpErrorKind::Decode, TooLarge { limit: MAX_ETAG }));
        }
        let (mut chunks, mut input) = (body.bytes_stream(), Input::new(MAX_RESPONSE));
        while let Some(chunk) = chunks.try_next().await? {
            if !parts.status.is_success() && input.len() + chunk.len() > MAX_ERROR_BODY {
                input.push(&chunk[..MAX_ERROR_BODY - input.len()]).await.map_err(out_of_memory)?;
                break;
            }
            if input.len() + chunk.len() > enforced(limit) {
                return Err(HttpError::new(HttpErrorKind::Decode, TooLarge { limit }));
            }
            input.push(&chunk).await.map_err(out_of_memory)?;
        }
        if is_list && input.as_ref().split(|byte| b"<=".contains(byte)).nth(enforced(MAX_XML_TAGS)).is_some() {
            let message = format!("the response has more than {MAX_XML_TAGS} XML tags and attributes");
            return Err(HttpError::new(HttpErrorKind::Decode, io::Error::other(message)));
        }
        input.prepare().await.map_err(out_of_memory)?;
        Ok(HttpResponse::from_parts(parts, Bytes::from_owner(input).into()))
    }
}

fn out_of_memory(error: OutOfMemory) -> HttpError {
    HttpError::new(HttpErrorKind::Unknown, error)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(url: &str) -> ObjectStore {
        ObjectStore { url: url.into(), secret_name: Some("s".into()), ..ObjectStore::default() }
    }

    #[test]
    fn incomplete_secret_is_rejected() {
        let settings = StoreSettings::default();
        let half = BTreeMap::from([("AWS_ACCESS_KEY_ID".to_owned(), "id".to_owned())]);
        for url in ["s3://b/p", "gs://b", "az://account/container"] {
            let error = connect(&spec(url), Some(&half), &settings).unwrap_err().to_string();
            assert!(error.contains("Secret s must contain "), "{error}");
        }
        let whole = BTreeMap::from([
            ("AWS_ACCESS_KEY_ID".to_owned(), "id".to_owned()),
            ("AWS_SECRET_ACCESS_KEY".to_owned(), "canary".to_owned()),
        ]);
        let store = connect(&spec("s3://b/p"), Some(&whole), &settings).unwrap();
        assert!(!format!("{store:?}").contains("canary"));
    }

    #[test]
    fn operator_identity_and_volume_require_permission() {
        let mut settings = StoreSettings { allowed_urls: vec!["s3://soak/team".into()], ..StoreSettings::default() };
        for (url, allowed) in [
            ("s3://soak/team", true),
            ("s3://soak/team/nightly", true),
            ("s3://soak/team-b", false),
            ("s3://soak/team/../x", false),
            ("s3://other/team", false),
            ("file:///x", false),
        ] {
            assert_eq!(connect(&spec(url), None, &settings).is_ok(), allowed, "{url}");
        }
        let directory = std::env::temp_dir().join(format!("soak-volume-{}", std::process::id()));
        settings.volume_path = Some(directory.clone());
        assert!(connect(&spec("file:///x/y"), None, &settings).is_ok());
        assert!(connect(&spec("file:///../x"), None, &settings).is_err());
        let _ = fs::remove_dir_all(directory);
    }

    #[test]
    fn long_credentials_are_rejected() {
        let secret = BTreeMap::from([("AZURE_STORAGE_SAS_TOKEN".to_owned(), "a=b&".repeat(1_000))]);
        let error = connect(&spec("az://account/container"), Some(&secret), &StoreSettings::default()).unwrap_err();
        assert!(error.to_string().ends_with("AZURE_STORAGE_SAS_TOKEN must have at most 2048 bytes"), "{error}");
    }
}
