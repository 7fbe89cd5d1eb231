//! Secrets that a spec names.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{Necessity, Requirements, requirement::Objects};
use crate::run::resolve_parameters;
use soak_api::SoakRunSpec;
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
    add_requests(found, &json!(spec), scope);
    let necessity = Necessity::Optional(
        "the values of the Secret are not redacted in records, and logs stay out of the status, events and notifications",
    );
    for name in secret_names(spec).iter().filter(|name| connections.iter().all(|(_, other)| other != name)) {
        found.collector("the redaction", "", scope).add_as(necessity, &["get"], &Objects::secret(name));
    }
}

/// Adds the Secrets and ConfigMaps that the operator reads for the requests of steps, probes and monitors. Loads use their pods instead.
pub(super) fn add_requests(found: &mut Requirements, value: &Value, scope: &Scope) {
    for (field, inner) in value.as_object().into_iter().flatten() {
        if matches!(field.as_str(), "http" | "promql" | "probe") && inner.get("requests").is_none() {
            let (auth, tls) = (&inner["auth"], &inner["tls"]);
            let headers = inner["headers"].as_array().into_iter().flatten().map(|header| &header["valueFrom"]);
            let sources = headers.chain([&auth["bearerToken"], &tls["caBundleFrom"]]);
            let objects = sources.flat_map(|it| {
                [("Secret", &it["secretKeyRef"]["name"]), ("ConfigMap", &it["configMapKeyRef"]["name"])]
            });
            let secrets = [&auth["basic"], &tls["clientCertificate"]].map(|it| ("Secret", &it["secretName"]));
            for (kind, name) in objects.chain(secrets).filter(|(_, name)| name.is_string()) {
                let objects = Objects { name: name.clone(), ..Objects::of("v1", kind) };
                found.collector(&format!("a request of {field}"), "", scope).add_as(
                    Necessity::Expected,
                    &["get"],
                    &objects,
                );
            }
        } else if !matches!(field.as_str(), "manifest" | "pod" | "job" | "patch") {
            add_requests(found, inner, scope);
        }
    }
    value.as_array().into_iter().flatten().for_each(|item| add_requests(found, item, scope));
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
