//! Servers that the environment of a workload names. Values from Secrets are never read.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Container;
use kube::ResourceExt;

use crate::{Workload, ports::selects};

/// Endings of the names of variables with addresses. A plural counts too.
const ENDINGS: [&str; 10] =
    ["ADDR", "ADDRESS", "BROKER", "DSN", "ENDPOINT", "HOST", "HOSTNAME", "SERVER", "URI", "URL"];
/// Maximum number of dependencies with a suggestion.
const MAX_DEPENDENCIES: usize = 8;

#[derive(Debug)]
pub(crate) struct Dependency {
    pub(crate) variable: String,
    /// Part of the host that can be in the name of a step.
    pub(crate) name: String,
    pub(crate) peer: Peer,
}

#[derive(Debug, PartialEq)]
pub(crate) enum Peer {
    Service { name: String, namespace: Option<String> },
    Host { name: String },
}

/// Returns the dependencies in the order of their variables.
pub(crate) fn find(workload: &Workload) -> Vec<Dependency> {
    let mut found: Vec<Dependency> = Vec::new();
    for (variable, value) in environment(workload) {
        let upper = variable.to_ascii_uppercase();
        let has_ending = ENDINGS.iter().any(|it| upper.ends_with(it) || upper.ends_with(&format!("{it}S")));
        let host = find_host(value).filter(|_| has_ending || value.contains("://"));
        let Some(peer) = host.and_then(|host| find_peer(workload, host)) else { continue };
        let (Peer::Service { name, .. } | Peer::Host { name }) = &peer;
        let name = soak_api::text::head(name, 30).replace('.', "-").trim_end_matches('-').to_ascii_lowercase();
        if found.len() < MAX_DEPENDENCIES && found.iter().all(|known| known.name != name) {
            found.push(Dependency { variable, name, peer });
        }
    }
    found
}

/// Returns the names of the ConfigMaps in the environment of a container.
pub(crate) fn config_maps(container: &Container) -> impl Iterator<Item = &str> {
    let whole = container.env_from.iter().flatten().filter_map(|it| Some(&*it.config_map_ref.as_ref()?.name));
    let keys = container.env.iter().flatten().filter_map(|it| it.value_from.as_ref()?.config_map_key_ref.as_ref());
    whole.chain(keys.map(|key| &*key.name))
}

fn environment(workload: &Workload) -> BTreeMap<String, &str> {
    let data =
        |name: &str| workload.config_maps.iter().find(|it| it.name_any() == name).and_then(|it| it.data.as_ref());
    let mut all = BTreeMap::new();
    let Some(container) = workload.container() else { return all };
    for source in container.env_from.iter().flatten() {
        let entries = source.config_map_ref.as_ref().and_then(|it| data(&it.name)).into_iter().flatten();
        let prefix = source.prefix.as_deref().unwrap_or_default();
        all.extend(entries.map(|(key, value)| (format!("{prefix}{key}"), value.as_str())));
    }
    for variable in container.env.iter().flatten() {
        let key = variable.value_from.as_ref().and_then(|source| source.config_map_key_ref.as_ref());
        let value = variable.value.as_ref().or(key.and_then(|it| data(&it.name)?.get(&it.key)));
        all.extend(value.map(|value| (variable.name.clone(), value.as_str())));
    }
    all
}

/// Returns the first host of a URL or of a list of addresses.
fn find_host(value: &str) -> Option<&str> {
    let rest = value.split_once("://").map_or(value, |(_, rest)| rest);
    let host = rest.rsplit('@').next()?.split([':', '/', '?', ',', ';']).next()?.trim_end_matches('.');
    let is_name = host.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '.'));
    (is_name && host.starts_with(|c: char| c.is_ascii_alphabetic())).then_some(host)
}

fn find_peer(workload: &Workload, host: &str) -> Option<Peer> {
    let local = |name: &str| workload.services.iter().find(|service| service.name_any() == name);
    let labels: Vec<&str> = host.split('.').collect();
    let (name, namespace) = match labels[..] {
        [name, namespace, "svc", ..] | [_, name, namespace, "svc", ..] => (name, namespace),
        [name] => (name, &*workload.namespace),
        [name, namespace] if namespace == workload.namespace => (name, namespace),
        // This is a pod of a headless Service.
        [_, name] if local(name).is_some() => (name, &*workload.namespace),
        _ => return Some(Peer::Host { name: host.into() }),
    };
    if namespace != workload.namespace {
        return Some(Peer::Service { name: name.into(), namespace: Some(namespace.into()) });
    }
    let service = local(name).filter(|service| !selects(service, workload))?;
    let external = service.spec.as_ref().and_then(|spec| spec.external_name.clone());
    Some(external.map_or_else(|| Peer::Service { name: name.into(), namespace: None }, |name| Peer::Host { name }))
}
