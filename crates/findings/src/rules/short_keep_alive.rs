//! Warning: the server closes idle connections before a load balancer does, which can send a request at that moment.

use super::Claim;
use crate::{Run, words::whole_seconds};
use soak_api::{
    checkpoint::Runtime,
    findings::{KeepAlive, Lifecycle},
};

/// Starts of the names of servers, with their settings.
const SETTINGS: [(&str, &str); 11] = [
    ("apache-coyote", "keepAliveTimeout of Tomcat's connector"),
    ("apache", "KeepAliveTimeout 620"),
    ("gunicorn", "--keep-alive 620"),
    ("httpd", "KeepAliveTimeout 620"),
    ("hypercorn", "--keep-alive 620"),
    ("jetty", "idleTimeout of Jetty's connector"),
    ("kestrel", "KeepAliveTimeout in the limits of Kestrel"),
    ("nginx", "keepalive_timeout 620s"),
    ("puma", "persistent_timeout 620"),
    ("ruby", "persistent_timeout 620 for Puma"),
    ("uvicorn", "--timeout-keep-alive 620"),
];

pub(super) fn check(_: &Run<'_>, lifecycle: &Lifecycle) -> Option<Claim> {
    let KeepAlive { closed_after_seconds, server, load_balancer } = lifecycle.keep_alive.as_ref()?;
    let time = whole_seconds((*closed_after_seconds)?);
    let server = server.to_ascii_lowercase();
    let of_server = SETTINGS.iter().find(|(name, _)| server.starts_with(name)).map(|(_, setting)| *setting);
    // Without a name, the port belongs to another container.
    let setting = if server.is_empty() { None } else { of_server.or(default_setting(lifecycle.runtime)) };
    let example = setting.map_or_default(|setting| format!(", as with {setting}"));
    Some(Claim {
        subject: "http".into(),
        message: format!(
            "the server closes idle connections after {time}; if the load balancer of {load_balancer} keeps them for longer, as most do for 60 to 600 s, occasional requests get status 502"
        ),
        fix: format!(
            "keep idle connections open for 620 s{example}; behind Envoy, lower its idle timeout of one hour instead"
        ),
    })
}

const fn default_setting(runtime: Runtime) -> Option<&'static str> {
    match runtime {
        Runtime::Node => Some("server.keepAliveTimeout = 620_000"),
        Runtime::Go => Some("IdleTimeout of http.Server, which defaults to ReadTimeout"),
        Runtime::Jvm => Some("server.tomcat.keep-alive-timeout=620s in Spring Boot"),
        Runtime::Bun => Some("idleTimeout of Bun.serve"),
        Runtime::DotNet | Runtime::Deno | Runtime::Other => None,
    }
}
