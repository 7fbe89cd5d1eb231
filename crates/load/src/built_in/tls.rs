//! TLS settings of the built-in generator.

use std::sync::Arc;

use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;

use soak_load_config::{BuiltIn, Protocol, Text, Tls};

/// Returns the connector for a host, and the name that its certificate must have.
pub(super) fn connector(load: &BuiltIn, host: &str) -> Result<(TlsConnector, ServerName<'static>), String> {
    let Tls { authorities, client, server_name, skips_verification } = &load.tls.clone().unwrap_or_default();
    let read_pair = |(certificate, key): &(Text, Text)| Ok::<_, String>((certificate.read()?, key.read()?));
    let settings = soak_tls::Settings {
        authorities: authorities.as_ref().map(Text::read).transpose()?,
        client: client.as_ref().map(read_pair).transpose()?,
        server_name: None,
        skips_verification: *skips_verification,
    };
    let mut config = settings.client_config(if load.protocol.is_http2() { "h2" } else { "http/1.1" })?;
    if matches!(load.protocol, Protocol::Tcp { .. }) {
        config.alpn_protocols.clear();
    }
    let name = server_name.as_deref().unwrap_or(host);
    let name =
        ServerName::try_from(name.to_owned()).map_err(|_| format!("tls.serverName: `{name}` must be a host name"))?;
    Ok((Arc::new(config).into(), name))
}
