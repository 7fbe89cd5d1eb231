//! Secrets that a spec names.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::{Value, json};

use super::{Necessity, Requirements, requirement::Objects};
use crate::run::resolve_parameters;
use soak_api::{
    SoakRunSpec,
    spec::connection::{Auth, Connection, RequestHeader, Tls},
};
use soak_expr::{Scope, render_text};

/// Maximum number of Secrets whose values are redacted.
const MAX_SECRETS: usize = 256;

/// Adds the Secrets that the operator needs for connections, and those whose values it redacts.
pub(super) fn add(found: &mut Requirements, spec: &SoakRunSpec, scope: &Scope) {
    let kubeconfigs =
        spec.clusters.iter().filter_map(|it| Some(("spec.clusters", &it.kubeconfig_secret_ref.as_ref()?.name)));
    let store =
        spec.results.object_store.iter().filter_map(|it| Some(("spec.results.objectStore", it.secret_name.as_ref()?)));
    let receiver = spec.notifications.iter().map(|it| ("spec.notifications", &it.secret_name));
    let connections: Vec<(&str, &String)> = kubeconfigs.chain(store).chain(receiver).collect();
    for (field, name) in &connections {
        // The run reports a failed connection with a more precise reason.
        found.collector(field, "", scope).add_as(Necessity::Expected, &["get"], &Objects::secret(name));
    }
    let necessity = Necessity::Optional("logs are withheld, because the values of the Secret can't be redacted");
    for name in secret_names(spec).iter().filter(|name| connections.iter().all(|(_, other)| other != name)) {
        found.collector("the redaction", "", scope).add_as(necessity, &["get"], &Objects::secret(name));
    }
}

/// Adds the Secrets and ConfigMaps that the operator reads for a request of a step, probe or monitor. Loads use their pods instead.
pub(super) fn add_connection(found: &mut Requirements, field: &str, connection: Connection<'_>, scope: &Scope) {
    let Connection { headers, auth, tls, ca_bundle: _ } = connection;
    let mut collector = found.collector(&format!("a request of {field}"), "", scope);
    collector.necessity = Necessity::Expected;
    let of_headers = headers.iter().filter_map(|header| header.value_from.as_ref());
    let token = auth.and_then(|auth| auth.bearer_token.as_ref());
    let authorities = tls.and_then(|tls| tls.ca_bundle_from.as_ref());
    for source in of_headers.chain(token).chain(authorities) {
        if let Some(key) = &source.secret_key_ref {
            collector.add(&["get"], &Objects::secret(&key.name));
        }
        if let Some(key) = &source.config_map_key_ref {
            collector.add(&["get"], &Objects { name: key.name.clone().into(), ..Objects::of("v1", "ConfigMap") });
        }
    }
    let login = auth.and_then(|auth| auth.basic.as_ref());
    let certificate = tls.and_then(|tls| tls.client_certificate.as_ref());
    for secret in login.into_iter().chain(certificate) {
        collector.add(&["get"], &Objects::secret(&secret.secret_name));
    }
}

/// Adds the connections of the probes in the spec of an injection. Any other field of a template can be an expression, and so can a whole probe.
pub(super) fn add_probes(found: &mut Requirements, spec: &Value, scope: &Scope) {
    let alternatives = spec["alternatives"].as_array().into_iter().flatten().map(|it| &it["target"]);
    for parent in [&spec["target"], &spec["effect"], &spec["recovery"]].into_iter().chain(alternatives) {
        let probe = &parent["probe"];
        let headers = Vec::<RequestHeader>::deserialize(&probe["headers"]).unwrap_or_default();
        let auth = Auth::deserialize(&probe["auth"]).ok();
        let tls = Tls::deserialize(&probe["tls"]).ok();
        let connection = Connection { headers: &headers, auth: auth.as_ref(), tls: tls.as_ref(), ca_bundle: None };
        add_connection(found, "probe", connection, scope);
    }
}

/// Returns the names of the Secrets to which a spec refers. Omits names that depend on more than the parameters.
pub fn secret_names(spec: &SoakRunSpec) -> Vec<String> {
    let mut names = referenced_secrets(&json!(spec));
    if names.iter().any(|name| name.contains("${")) {
        let scope = Scope::new().with("params", json!(resolve_parameters(&spec.parameters).unwrap_or_default()));
        names = names.iter().take(MAX_SECRETS).filter_map(|name| render_text(name, &scope).ok()).collect();
    }
    names.into_iter().filter(|name| is_name(name)).take(MAX_SECRETS).collect()
}

/// Returns whether a Secret can have this name. Other strings could change the URL of a request.
fn is_name(text: &str) -> bool {
    text.len() <= 253
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '.'))
}

/// Returns the names of the Secrets in any part of a manifest, such as the spec of a pod.
pub fn referenced_secrets(manifest: &Value) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    collect(manifest, &mut found);
    found
}

fn collect(value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => {
            for (key, inner) in fields {
                let name = match key.as_str() {
                    "secretKeyRef" | "secretRef" => inner["name"].as_str(),
                    "secret" => inner["secretName"].as_str().or(inner["name"].as_str()),
                    "secretName" => inner.as_str(),
                    _ => None,
                };
                found.extend(name.map(str::to_owned));
                collect(inner, found);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| collect(item, found)),
        _ => {}
    }
}
