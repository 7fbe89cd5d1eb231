//! Kill switch: a ConfigMap in the operator's namespace that stops all injections.

use std::sync::Arc;

use futures::{Stream, StreamExt};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, Client,
    runtime::{WatchStreamExt, watcher},
};
use parking_lot::RwLock;
use tracing::{info, warn};

use soak_net::cluster;

/// Name of the ConfigMap. It stops all injections, unless it contains `halt: "false"`. `reason` is shown in their status.
pub const KILL_SWITCH: &str = "soak-kill-switch";

/// State of the kill switch. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct KillSwitch(Arc<RwLock<State>>);

#[derive(Default)]
struct State {
    is_known: bool,
    reason: Option<String>,
}

impl KillSwitch {
    /// Returns the reason why injections are stopped, or `None` if they are allowed.
    pub(crate) fn reason(&self) -> Option<String> {
        self.0.read().reason.clone()
    }

    /// Returns whether the operator has read the ConfigMap since it started, or found that it doesn't exist.
    pub(crate) fn is_known(&self) -> bool {
        self.0.read().is_known
    }

    /// Reads the state from the ConfigMap. Returns whether it has changed.
    fn update(&self, map: Option<&ConfigMap>) -> bool {
        let data = map.and_then(|map| map.data.as_ref());
        let halt = data.and_then(|data| data.get("halt"));
        // In an emergency, a user may write `True` or `yes`.
        let is_active = map.is_some() && halt.is_none_or(|halt| !halt.trim().eq_ignore_ascii_case("false"));
        let reason = is_active.then(|| {
            let detail = data.and_then(|data| data.get("reason")).map_or("", String::as_str);
            let because = if detail.is_empty() { String::new() } else { format!(": {detail}") };
            format!("ConfigMap {KILL_SWITCH} halts all injections{because}")
        });
        let mut state = self.0.write();
        let has_changed = state.reason != reason;
        if has_changed {
            info!(halted = reason.is_some(), reason = reason.as_deref().unwrap_or_default(), "kill switch changed");
        }
        *state = State { is_known: true, reason };
        has_changed
    }
}

/// Watches the kill switch. The stream returns an item after each change. The caller must poll it.
pub(crate) fn watch(client: Client, namespace: &str) -> (impl Stream<Item = ()> + Send + 'static, KillSwitch) {
    let kill_switch = KillSwitch::default();
    let sink = kill_switch.clone();
    let api: Api<ConfigMap> = Api::namespaced(client, namespace);
    let config = watcher::Config::default().fields(&format!("metadata.name={KILL_SWITCH}"));
    let mut listed = None;
    let changes = watcher(api, config).backoff(cluster::watch_backoff()).filter_map(move |event| {
        let has_changed = match event {
            Ok(watcher::Event::Init) => {
                listed = None;
                false
            }
            Ok(watcher::Event::InitApply(map)) => {
                listed = Some(map);
                false
            }
            Ok(watcher::Event::InitDone) => sink.update(listed.take().as_ref()),
            Ok(watcher::Event::Apply(map)) => sink.update(Some(&map)),
            Ok(watcher::Event::Delete(_)) => sink.update(None),
            Err(error) => {
                warn!(%error, "failed to watch the kill switch; its last state still applies");
                false
            }
        };
        futures::future::ready(has_changed.then_some(()))
    });
    (changes, kill_switch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kill_switch_is_off_only_without_config_map_or_if_false() {
        let map = |data: &[(&str, &str)]| ConfigMap {
            data: Some(data.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()),
            ..ConfigMap::default()
        };
        for (data, halted) in [
            (&[("halt", "true")][..], true),
            (&[("halt", "True")], true),
            (&[("halt", "yes")], true),
            (&[("reason", "release day")], true),
            (&[("halt", "false")], false),
            (&[("halt", "False\n")], false),
        ] {
            assert_eq!(KillSwitch::default().update(Some(&map(data))), halted, "{data:?}");
        }
        assert!(KillSwitch::default().update(Some(&ConfigMap::default())), "a ConfigMap without data");
    }

    #[test]
    fn kill_switch_reports_each_change_once() {
        let map = |halt: &str| ConfigMap {
            data: Some([("halt".to_owned(), halt.to_owned()), ("reason".to_owned(), "release day".to_owned())].into()),
            ..ConfigMap::default()
        };
        let halt = KillSwitch::default();
        assert!(!halt.is_known());
        assert!(!halt.update(Some(&map("false"))) && halt.is_known());
        assert!(halt.update(Some(&map("true"))));
        assert!(!halt.update(Some(&map("true"))));
        assert!(halt.reason().unwrap().contains("release day"));
        assert!(halt.update(None));
        assert_eq!(halt.reason(), None);
    }
}
