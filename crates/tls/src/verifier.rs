//! Decides whether the certificate of a server is trusted.

use std::sync::LazyLock;

use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};

static PUBLIC_AUTHORITIES: LazyLock<RootCertStore> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots
});

/// Verifier with the rules of curl. Even without a verification, the server must have the key of its certificate.
#[derive(Debug)]
pub(crate) struct Verifier {
    roots: RootCertStore,
    bundle: Vec<CertificateDer<'static>>,
    name: Option<ServerName<'static>>,
    skips_verification: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(crate) fn new(
        bundle: Vec<CertificateDer<'static>>,
        name: Option<ServerName<'static>>,
        skips_verification: bool,
        algorithms: WebPkiSupportedAlgorithms,
    ) -> Result<Self, Error> {
        let mut roots = PUBLIC_AUTHORITIES.clone();
        bundle.iter().try_for_each(|certificate| roots.add(certificate.clone()))?;
        Ok(Self { roots, bundle, name, skips_verification, algorithms })
    }
}

/// Returns whether the only objection is that the server's certificate has `CA:TRUE`, which OpenSSL sets by default. The period of validity
/// is checked before this.
fn is_authority(error: &Error) -> bool {
    matches!(error, Error::InvalidCertificate(CertificateError::Other(cause)) if format!("{cause:?}").contains("CaUsedAsEndEntity"))
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if !self.skips_verification {
            let parsed = ParsedCertificate::try_from(certificate)?;
            match verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.roots,
                intermediates,
                now,
                self.algorithms.all,
            ) {
                Err(error) if is_authority(&error) && self.bundle.contains(certificate) => {}
                Err(error) if is_authority(&error) => return Err(CertificateError::UnknownIssuer.into()),
                result => result?,
            }
            verify_server_name(&parsed, self.name.as_ref().unwrap_or(host))?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};

    use super::*;

    /// Returns a certificate for the host `store` as `openssl req -x509` creates it.
    fn self_signed(last_year: i32) -> CertificateDer<'static> {
        let mut parameters = CertificateParams::new(["store".to_owned()]).unwrap();
        (parameters.is_ca, parameters.not_after) =
            (IsCa::Ca(BasicConstraints::Unconstrained), date_time_ymd(last_year, 1, 1));
        parameters.self_signed(&KeyPair::generate().unwrap()).unwrap().into()
    }

    #[test]
    fn self_signed_certificate_must_be_in_bundle_current_and_for_its_name() {
        let (valid, other, expired) = (self_signed(4000), self_signed(4000), self_signed(2001));
        let name = |host: &'static str| ServerName::try_from(host).unwrap();
        for (certificate, host, expected_name, skips, is_trusted) in [
            (&valid, "store", None, false, true),
            (&valid, "10.0.0.1", Some("store"), false, true),
            (&valid, "shop", None, false, false),
            (&valid, "store", Some("shop"), false, false),
            (&expired, "store", None, false, false),
            (&other, "store", None, false, false),
            (&other, "shop", None, true, true),
        ] {
            let algorithms = crate::provider().signature_verification_algorithms;
            let verifier =
                Verifier::new(vec![valid.clone(), expired.clone()], expected_name.map(name), skips, algorithms);
            let result = verifier.unwrap().verify_server_cert(certificate, &[], &name(host), &[], UnixTime::now());
            assert_eq!(result.is_ok(), is_trusted, "{host} {expected_name:?}: {result:?}");
        }
    }
}
