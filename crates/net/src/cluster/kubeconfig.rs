//! Validates kubeconfigs from Secrets. Tenants write them, so they must not execute programs or read files of the operator.
//!
//! Error messages never quote a kubeconfig, because it contains credentials.

use kube::{
    Config,
    config::{AuthInfo, KubeConfigOptions, Kubeconfig, KubeconfigError},
};
use serde_saphyr::budget::{Budget, parse_yaml};

use crate::networks::Networks;
use soak_api::limits::tree_bytes;

/// Maximum length of a kubeconfig in bytes.
pub(super) const MAX_BYTES: usize = 262_144;
/// Maximum number of values in a kubeconfig. In memory, an empty user takes a hundred times as much space as in the file.
const MAX_VALUES: usize = 4_096;
/// Maximum depth of nested values.
const MAX_DEPTH: usize = 12;
/// Maximum size of the user and the server URL together, in bytes. Each connection has a copy of them.
const MAX_USER_BYTES: usize = 32 << 10;

/// The kubeconfig is invalid or not allowed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidKubeconfig(String);

/// Reads the current context of a kubeconfig.
///
/// # Errors
///
/// Returns an error if the kubeconfig is invalid, if it refers to a file or a program, or if its server is an address
/// in a denied network. Files and programs would be those of the operator. If the server is a host name,
/// [`connect_within`](super::client::connect_within) checks its addresses.
pub async fn read(text: &[u8], networks: &Networks) -> Result<Config, InvalidKubeconfig> {
    let bad = |problem: &str| InvalidKubeconfig(problem.to_owned());
    if text.len() > MAX_BYTES {
        return Err(InvalidKubeconfig(format!("must have at most {MAX_BYTES} bytes")));
    }
    let text = std::str::from_utf8(text).map_err(|_| bad("must be UTF-8"))?;
    let mut budget = Budget::default();
    (budget.max_nodes, budget.max_aliases) = (MAX_VALUES, 0);
    // The parser copies tags into each value, and nested keys at each level.
    (budget.max_total_scalar_bytes, budget.max_depth) = (MAX_BYTES, MAX_DEPTH);
    if parse_yaml(text, budget).is_ok_and(|exceeded| exceeded) {
        return Err(InvalidKubeconfig(format!(
            "must have at most {MAX_VALUES} values in {MAX_DEPTH} levels, and no YAML aliases"
        )));
    }
    let config = Kubeconfig::from_yaml(text).map_err(|_| bad("not a kubeconfig in YAML format"))?;
    if let Some(problem) =
        config.auth_infos.iter().filter_map(|named| named.auth_info.as_ref()).find_map(find_external_credentials)
    {
        return Err(InvalidKubeconfig(format!("{problem}; use token, or client-certificate-data and client-key-data")));
    }
    for cluster in config.clusters.iter().filter_map(|named| named.cluster.as_ref()) {
        if cluster.certificate_authority.is_some() {
            return Err(bad("certificate-authority refers to a file; use certificate-authority-data"));
        }
        if cluster.proxy_url.is_some() {
            return Err(bad("proxy-url is not supported"));
        }
    }
    let context = config.contexts.iter().find(|named| Some(&named.name) == config.current_context.as_ref());
    let user = context.and_then(|named| named.context.as_ref()?.user.as_ref());
    if user.is_some_and(|user| config.auth_infos.iter().all(|named| named.name != *user)) {
        // The client would send requests without credentials.
        return Err(bad("the user of the current context does not exist"));
    }
    let config = Config::from_custom_kubeconfig(config, &KubeConfigOptions::default())
        .await
        .map_err(|error| bad(describe_error(&error)))?;
    // The client would repeat each key for each of its values.
    if config.auth_info.impersonate_user_extra.is_some() {
        return Err(bad("as-user-extra is not supported"));
    }
    let user_bytes = tree_bytes(&serde_json::to_vec(&config.auth_info).unwrap_or_default());
    if user_bytes + config.cluster_url.to_string().len() > MAX_USER_BYTES {
        return Err(InvalidKubeconfig(format!("the user and the server must have at most {MAX_USER_BYTES} bytes")));
    }
    // The client panics if the token is not a valid header value or the server is not an HTTP or HTTPS URL.
    let user = serde_json::to_value(&config.auth_info).unwrap_or_default();
    if user["token"].as_str().is_some_and(|token| http::HeaderValue::from_str(token).is_err()) {
        return Err(bad("token must not contain line breaks or other control characters"));
    }
    if !matches!(config.cluster_url.scheme_str(), Some("https" | "http")) {
        return Err(bad("server must start with https:// or http://"));
    }
    let host = config.cluster_url.host().unwrap_or_default();
    networks.check_host(host).await.map_err(|refused| InvalidKubeconfig(format!("server: {refused}")))?;
    Ok(config)
}

/// Returns a description of the first field of a user that refers to a file or a program.
fn find_external_credentials(user: &AuthInfo) -> Option<&'static str> {
    if user.exec.is_some() {
        Some("exec runs a program")
    } else if user.auth_provider.is_some() {
        Some("auth-provider is not supported")
    } else if user.token_file.is_some() {
        Some("tokenFile refers to a file")
    } else if user.client_certificate.is_some() || user.client_key.is_some() {
        Some("client-certificate and client-key refer to files")
    } else {
        None
    }
}

/// Describes an error of the kube client, whose own message can quote the kubeconfig.
const fn describe_error(error: &KubeconfigError) -> &'static str {
    match error {
        KubeconfigError::CurrentContextNotSet => "current-context is required",
        KubeconfigError::LoadContext(_) => "the context in current-context does not exist",
        KubeconfigError::LoadClusterOfContext(_) => "the cluster of the current context does not exist",
        KubeconfigError::MissingClusterUrl => "server is required",
        KubeconfigError::ParseClusterUrl(_) => "server must be a URL",
        KubeconfigError::LoadCertificateAuthority(_) | KubeconfigError::ParseCertificates(_) => {
            "certificate-authority-data is invalid"
        }
        KubeconfigError::LoadClientCertificate(_) => "client-certificate-data is invalid",
        KubeconfigError::LoadClientKey(_) => "client-key-data is invalid",
        _ => "the current context is invalid",
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    /// Secret value that must not appear in messages.
    const CANARY: &str = "canary-5f3a";

    fn kubeconfig(server: &str, cluster: &str, user: &str) -> String {
        format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{{name: c, context: {{cluster: k, user: u}}}}]\n\
             clusters: [{{name: k, cluster: {{server: '{server}'{cluster}}}}}]\nusers: [{{name: u, user: {{{user}}}}}]\n"
        )
    }

    #[tokio::test]
    async fn inline_credentials_are_accepted() {
        let config = read(kubeconfig("https://192.0.2.7:6443", "", "token: abc").as_bytes(), &Networks::default())
            .await
            .unwrap();
        assert_eq!(config.cluster_url.host(), Some("192.0.2.7"));
    }

    #[tokio::test]
    async fn small_kubeconfig_needs_little_memory() {
        let text = kubeconfig("https://192.0.2.7:6443", "", "token: abc");
        let with = |more: &str| text.replace("users: [", &format!("users: [{more}"));
        let nested = (1..9).fold("x0: &x0 [a, a]\n".to_owned(), |text, level| {
            let below = vec![format!("*x{}", level - 1); 9].join(", ");
            format!("{text}x{level}: &x{level} [{below}]\n")
        });
        let users = "{name: ''},".repeat(20_000);
        for text in [with(&users), with(&users[..users.len() / 20]), format!("{text}{nested}")] {
            let mut result = None;
            let peak = allocation_counter::measure(|| {
                result = Some(read(text.as_bytes(), &Networks::default()).now_or_never().unwrap());
            });
            assert!(peak.bytes_max < 16 << 20, "{peak:?}");
            assert_eq!(result.unwrap().is_err(), text.len() > 50_000 || text.contains('*'), "{}", text.len());
        }
    }

    #[tokio::test]
    async fn user_that_makes_each_request_large_is_rejected() {
        let (long, many) = ("a".repeat(MAX_USER_BYTES), "a, ".repeat(1_000));
        for (path, user, problem) in [
            ("", format!("token: {long}"), "at most 32768 bytes"),
            (long.as_str(), "token: a".into(), "at most 32768 bytes"),
            ("", format!("as: a, as-groups: [{many}]"), "at most 32768 bytes"),
            ("", format!("as: a, as-user-extra: {{key: [{many}]}}"), "as-user-extra"),
        ] {
            let text = kubeconfig(&format!("https://192.0.2.7/{path}"), "", &user);
            let error = read(text.as_bytes(), &Networks::default()).await.map(drop).unwrap_err();
            assert!(error.to_string().contains(problem), "{error}");
        }
    }

    #[tokio::test]
    async fn external_credentials_are_rejected_without_quoting_secrets() {
        let good = "https://192.0.2.7:6443";
        for (text, problem) in [
            (kubeconfig(good, "", &format!("exec: {{apiVersion: v1, command: '/bin/{CANARY}'}}")), "exec"),
            (kubeconfig(good, "", &format!("tokenFile: /var/run/{CANARY}")), "tokenFile"),
            (kubeconfig(good, "", &format!("client-certificate: /etc/{CANARY}")), "client-certificate"),
            (kubeconfig(good, "", &format!("auth-provider: {{name: '{CANARY}'}}")), "auth-provider"),
            (kubeconfig(good, ", certificate-authority: /etc/ca", ""), "certificate-authority"),
            (kubeconfig(good, ", proxy-url: 'http://192.0.2.9'", ""), "proxy-url"),
            (kubeconfig(good, &format!(", certificate-authority-data: '{CANARY}!'"), ""), "certificate-authority-data"),
            (kubeconfig("https://127.0.0.1:6443", "", &format!("token: {CANARY}")), "denied network"),
            (kubeconfig("https://[::ffff:169.254.169.254]", "", &format!("token: {CANARY}")), "denied network"),
            (kubeconfig(good, "", "token: a").replace("{name: u,", "{name: v,"), "the user of the current context"),
            (kubeconfig(good, "", &format!(r#"token: "{CANARY}\n""#)), "line breaks"),
            (kubeconfig("192.0.2.7:6443", "", "token: a"), "https://"),
            (format!("users: {CANARY}"), "not a kubeconfig"),
            (
                format!("apiVersion: v1\nkind: Config\nusers: [{{name: u, user: {{token: {CANARY}}}}}]"),
                "current-context",
            ),
        ] {
            let message = read(text.as_bytes(), &Networks::default()).await.map(|_| ()).unwrap_err().to_string();
            assert!(message.contains(problem), "{text}: {message}");
            assert!(!message.contains(CANARY), "{message}");
        }
    }
}
