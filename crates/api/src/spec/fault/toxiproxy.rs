//! `toxiproxy`: adds toxics to proxies of a Toxiproxy server, or disables the proxies.

use std::collections::BTreeMap;

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{FaultLifetime, FaultSpec};
use crate::spec::step::is_false;

/// Direction of the data that a toxic affects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ToxicStream {
    /// Data from the server to the client.
    #[default]
    Downstream,
    /// Data from the client to the server.
    Upstream,
}

/// Fault that adds a toxic to proxies of a Toxiproxy server, or disables the proxies.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = (
    "has(self.type) != (has(self.disabled) && self.disabled)",
    "either type or disabled: true is required"
))]
pub struct ToxiproxyFault {
    /// URL of the server's API, such as `http://toxiproxy.team-a.svc:8474`. The operator sends the requests, so the host name of a Service
    /// must include its namespace.
    #[schemars(length(min = 1, max = 2048), regex(pattern = "^https?://"))]
    pub url: String,
    /// Names of the proxies. A name can end in `*`, which matches any characters. Each name must match a proxy.
    #[schemars(length(min = 1, max = 64), inner(length(min = 1, max = 253)))]
    pub proxies: Vec<String>,
    /// Type of the toxic: `latency`, `bandwidth`, `slow_close`, `timeout`, `reset_peer`, `slicer` or `limit_data`. Required, unless
    /// `disabled` is set.
    #[serde(default, rename = "type", skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^(latency|bandwidth|slow_close|timeout|reset_peer|slicer|limit_data)$"))]
    pub type_: Option<String>,
    /// Direction of the data that the toxic affects: `Downstream` (default) from the server to the client, or `Upstream` from the client to
    /// the server.
    #[serde(default)]
    pub stream: ToxicStream,
    /// Percentage of connections that the toxic affects, from 1 to 100. Defaults to 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100))]
    pub toxicity_percent: Option<u32>,
    /// Attributes of the toxic, in the units of Toxiproxy. `latency`, `jitter` and `timeout` are in milliseconds, and `rate` is in KB/s.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 8))]
    pub attributes: BTreeMap<String, i64>,
    /// Whether to disable the proxies instead of adding a toxic. This closes their connections and rejects new ones.
    #[serde(default, skip_serializing_if = "is_false")]
    pub disabled: bool,
}

impl FaultSpec for ToxiproxyFault {
    const TARGET_KIND: Option<(&'static str, &'static str)> = None;

    fn lifetime(&self) -> FaultLifetime {
        FaultLifetime::UntilReverted
    }

    fn has_target(&self) -> bool {
        false
    }

    fn problem(&self) -> Option<(&'static str, String)> {
        let type_ = self.type_.as_deref()?;
        // Toxiproxy ignores unknown attributes, so the toxic would have no effect.
        let known: &[&str] = match type_ {
            "latency" => &["latency", "jitter"],
            "bandwidth" => &["rate"],
            "slow_close" => &["delay"],
            "timeout" | "reset_peer" => &["timeout"],
            "slicer" => &["average_size", "size_variation", "delay"],
            "limit_data" => &["bytes"],
            _ => return None,
        };
        let problem = if let Some(unknown) = self.attributes.keys().find(|name| !known.contains(&name.as_str())) {
            format!("{unknown} is not an attribute of this type; known: {}", known.join(", "))
        } else if let Some((name, _)) = self.attributes.iter().find(|(_, value)| **value < 0) {
            format!("{name} must not be negative")
        } else if matches!(type_, "latency" | "slow_close" | "slicer") && self.attributes.values().all(|it| *it == 0) {
            format!("at least one of the attributes {} must be greater than 0", known.join(", "))
        } else if type_ == "slicer"
            && self.attributes.get("average_size") <= self.attributes.get("size_variation").or(Some(&0))
        {
            // The server would split a packet without end, and crash.
            "average_size must be greater than size_variation".to_owned()
        } else {
            return None;
        };
        Some(("attributes", problem))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn toxic_without_effect_is_rejected() {
        for (type_, value, is_valid) in [("latency", 0, false), ("timeout", 0, true), ("timeout", -1, false)] {
            let attributes = [(type_.to_owned(), value)].into();
            let fault = ToxiproxyFault { type_: Some(type_.into()), attributes, ..ToxiproxyFault::default() };
            assert_eq!(fault.problem().is_none(), is_valid, "{type_} {value}");
        }
    }

    #[test]
    fn unknown_attribute_is_rejected() {
        let problem = |type_: &str, attribute: &str| {
            let attributes = [(attribute.to_owned(), 1)].into();
            ToxiproxyFault { type_: Some(type_.into()), attributes, ..ToxiproxyFault::default() }.problem()
        };
        assert_eq!(problem("latency", "jitter"), None);
        assert_eq!(problem("limit_data", "bytes"), None);
        let (field, message) = problem("latency", "latencey").unwrap();
        assert_eq!((field, message.ends_with("known: latency, jitter")), ("attributes", true), "{message}");
    }
}
