//! TLS settings of the built-in generator.

use std::sync::Arc;

use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;

use crate::config::{Text, Tls};

/// Returns the connector for a host, and the name that its certificate must have.
pub(super) fn connector(tls: &Tls, host: &str, is_http2: bool) -> Result<(TlsConnector, ServerName<'static>), String> {
    let Tls { authorities, client, server_name, skips_verification } = tls;
    let read_pair = |(certificate, key): &(Text, Text)| Ok::<_, String>((certificate.read()?, key.read()?));
    let settings = soak_tls::Settings {
        authorities: authorities.as_ref().map(Text::read).transpose()?,
        client: client.as_ref().map(read_pair).transpose()?,
        server_name: None,
        skips_verification: *skips_verification,
    };
    let config = settings.client_config(if is_http2 { "h2" } else { "http/1.1" })?;
    let name = server_name.as_deref().unwrap_or(host);
    let name =
        ServerName::try_from(name.to_owned()).map_err(|_| format!("tls.serverName: `{name}` must be a host name"))?;
    Ok((Arc::new(config).into(), name))
}
