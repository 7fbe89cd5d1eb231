//! Server of a URL.

use std::fmt;

use http::uri::Authority;

/// Scheme, host and port of a URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    pub authority: String,
    pub host: String,
    pub port: u16,
    pub is_tls: bool,
}

impl Origin {
    /// Returns the origin of `HOST:PORT`.
    pub fn from_address(address: &str, is_tls: bool) -> Result<Self, &'static str> {
        let origin = Self::parse(&format!("http://{address}")).ok().filter(|(it, _)| it.authority == address);
        origin.map(|(origin, _)| Self { is_tls, ..origin }).ok_or("must be HOST:PORT without a scheme")
    }

    /// Returns the origin of a URL, and its path with the query.
    pub fn parse(url: &str) -> Result<(Self, String), &'static str> {
        let (rest, is_tls) = match url.split_once("://") {
            Some(("http", rest)) => (rest, false),
            Some(("https", rest)) => (rest, true),
            _ => return Err("must start with http:// or https://"),
        };
        let (authority, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        if authority.contains('@') {
            return Err("must not contain credentials; use the field auth");
        }
        let parsed = authority.parse::<Authority>().ok().filter(|it| !it.host().is_empty() && !authority.contains('$'));
        let parsed = parsed.ok_or("must have a host name without variables")?;
        let default_port = (parsed.host() == authority).then_some(if is_tls { 443 } else { 80 });
        let port = parsed.port_u16().or(default_port).ok_or("must have a port from 1 to 65535, or no port")?;
        let host = parsed.host().trim_matches(['[', ']']).to_owned();
        let path = format!("/{}", path.strip_prefix('/').unwrap_or(path));
        Ok((Self { authority: authority.to_owned(), host, port, is_tls }, path))
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.is_tls { "https" } else { "http" }, self.authority)
    }
}
