//! Certificates for the connections of steps, probes, monitors, loads, notifications and object stores.

mod verifier;

use std::{collections::BTreeMap, fmt, sync::Arc};

use rustls::{
    ClientConfig,
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject},
};

use verifier::Verifier;

/// Returns the cryptography of all connections.
#[expect(deprecated, reason = "ring has no post-quantum algorithms, but cross-compiles to each platform of the plugin")]
pub fn provider() -> CryptoProvider {
    ring::default_provider()
}

/// Makes [`provider`] the one of libraries that create their own clients. Later calls have no effect.
pub fn install_provider() {
    let _ = provider().install_default();
}

/// Certificates and keys in the PEM format. The default trusts only the public authorities.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// Authorities that are trusted in addition to the public ones, or certificates of servers that have signed themselves.
    pub authorities: Option<String>,
    /// Certificate and key of the client.
    pub client: Option<(String, String)>,
    /// Name that the certificate of the server must have, instead of the host.
    pub server_name: Option<String>,
    /// Whether any certificate of the server is accepted.
    pub skips_verification: bool,
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings").finish_non_exhaustive()
    }
}

impl Settings {
    /// Reads the keys `ca.crt`, `tls.crt` and `tls.key` of a Secret, which are all optional.
    pub fn from_secret(secret: &BTreeMap<String, String>) -> Self {
        let entry = |key: &str| secret.get(key).filter(|value| !value.trim().is_empty()).cloned();
        let client = entry("tls.crt").map(|certificate| (certificate, entry("tls.key").unwrap_or_default()));
        Self { authorities: entry("ca.crt"), client, ..Self::default() }
    }

    /// Returns whether these are the default settings.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the length of the certificates and the key in bytes.
    pub fn bytes(&self) -> usize {
        let client = self.client.iter().flat_map(|(certificate, key)| [certificate, key]);
        self.authorities.iter().chain(client).map(String::len).sum()
    }

    /// Returns the configuration of a client that asks for this protocol, such as `h2`.
    ///
    /// # Errors
    ///
    /// Returns a message that starts with the name of the invalid field.
    pub fn client_config(&self, protocol: &str) -> Result<ClientConfig, String> {
        let provider = Arc::new(provider());
        let parse_name = |name: &String| {
            ServerName::try_from(name.clone()).map_err(|_| format!("tls.serverName: `{name}` must be a host name"))
        };
        let verifier = Verifier::new(
            self.authorities.as_deref().map(|it| certificates(it, "caBundle")).transpose()?.unwrap_or_default(),
            self.server_name.as_ref().map(parse_name).transpose()?,
            self.skips_verification,
            provider.signature_verification_algorithms,
        );
        let verifier = verifier.map_err(|error| format!("tls.caBundle: {error}"))?;
        let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let builder = builder.map_err(|error| format!("tls: {error}"))?;
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match &self.client {
            None => builder.with_no_client_auth(),
            Some((certificate, key)) => {
                let key = PrivateKeyDer::from_pem_slice(key.as_bytes());
                let key = key.map_err(|_| "tls.clientCertificate: tls.key must be a private key in the PEM format")?;
                let config = builder.with_client_auth_cert(certificates(certificate, "clientCertificate")?, key);
                config.map_err(|error| format!("tls.clientCertificate: {error}"))?
            }
        };
        config.alpn_protocols = vec![protocol.into()];
        Ok(config)
    }
}

fn certificates(pem: &str, field: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let all = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>();
    all.ok()
        .filter(|all| !all.is_empty())
        .ok_or_else(|| format!("tls.{field}: must contain certificates in the PEM format"))
}
