//! `toxiproxy`: adds toxics to proxies of a Toxiproxy server, or disables the proxies.

use kube::api::DynamicObject;
use serde_json::{Map, Value, json};

use crate::faults::{
    FaultContext, FaultKind, InjectionError,
    mechanisms::{created, toxic},
};
use soak_api::{
    Reason,
    spec::fault::{ToxicStream, ToxiproxyFault},
    status::injection::{JournalEntry, ObjectRef, RevertAction, ToxicRef},
};
use soak_net::cluster::object::is_path_segment;

fn matches_pattern(name: &str, pattern: &str) -> bool {
    pattern.strip_suffix('*').map_or(name == pattern, |prefix| name.starts_with(prefix))
}

/// Returns the toxic in the format of Toxiproxy, or `None` if the fault disables the proxy.
fn build_toxic(fault: &ToxiproxyFault, name: &str) -> Option<Value> {
    let type_ = fault.type_.as_ref().filter(|_| !fault.disabled)?;
    let stream = match fault.stream {
        ToxicStream::Downstream => "downstream",
        ToxicStream::Upstream => "upstream",
    };
    Some(json!({
        "name": name,
        "type": type_,
        "stream": stream,
        "toxicity": f64::from(fault.toxicity_percent.unwrap_or(100)) / 100.0,
        "attributes": fault.attributes,
    }))
}

/// Returns the names and states of the proxies that a fault affects.
fn select_proxies<'p>(
    fault: &ToxiproxyFault,
    proxies: &'p Map<String, Value>,
) -> Result<Vec<(&'p String, &'p Value)>, InjectionError> {
    if let Some(pattern) = fault.proxies.iter().find(|it| !proxies.keys().any(|name| matches_pattern(name, it))) {
        let existing = proxies.keys().take(8).map(String::as_str).collect::<Vec<_>>().join(", ");
        let message = format!("{} has no proxy that matches {pattern}; existing proxies: {existing}", fault.url);
        return Err(InjectionError::NoMatch { message });
    }
    Ok(proxies.iter().filter(|(name, _)| fault.proxies.iter().any(|it| matches_pattern(name, it))).collect())
}

impl FaultKind for ToxiproxyFault {
    async fn entries(
        &self,
        ctx: &FaultContext<'_>,
        _targets: &[DynamicObject],
    ) -> Result<Vec<JournalEntry>, InjectionError> {
        ctx.check_allowed(&ctx.injection.namespace).await?;
        if let Some(namespace) = toxic::service_namespace(&self.url) {
            ctx.check_allowed(&namespace).await?;
        }
        let proxies = toxic::list_proxies(ctx, &self.url).await?;
        let proxies = proxies.as_object().cloned().unwrap_or_default();
        let selected = select_proxies(self, &proxies)?;
        ctx.settings.limits.check_share(selected.len(), proxies.len())?;
        let mut entries = Vec::new();
        for (name, proxy) in selected {
            if !is_path_segment(name) {
                let message = format!("the name of proxy `{name}` is not valid in a URL");
                return Err(InjectionError::permanent(Reason::InvalidSpec, message));
            }
            // A toxic has no effect on a disabled proxy, and the revert of `disabled` would enable it.
            if proxy["enabled"] == json!(false) {
                continue;
            }
            let toxic_ref = ToxicRef {
                url: self.url.clone(),
                proxy: name.clone(),
                toxic: build_toxic(self, &created::object_name(ctx, 0)),
            };
            let target = ObjectRef { kind: "Proxy".into(), name: name.clone(), ..ObjectRef::default() };
            entries.push(JournalEntry { target, revert: RevertAction::Toxic(toxic_ref), ..JournalEntry::default() });
        }
        if entries.is_empty() {
            return Err(InjectionError::Temporary {
                reason: Reason::NoMatchingTarget,
                message: "all matching proxies are disabled".into(),
            });
        }
        Ok(entries)
    }
}

#[cfg(test)]
mod tests {
    use soak_plan::protocol::injection::TargetSearch;

    use super::*;

    #[test]
    fn trailing_star_matches_any_suffix() {
        let patterns = ["client", "peer-*"];
        for (name, expected) in
            [("client", true), ("client2", false), ("peer-1", true), ("peer-", true), ("peer", false)]
        {
            assert_eq!(patterns.iter().any(|it| matches_pattern(name, it)), expected, "{name}");
        }
        assert!(matches_pattern("anything", "*"));
    }

    #[test]
    fn missing_proxy_is_missing_target() {
        let fault =
            |name: &str| ToxiproxyFault { proxies: vec!["web".into(), name.into()], ..ToxiproxyFault::default() };
        let proxies: Map<String, Value> = [("web".to_owned(), json!({"enabled": true}))].into_iter().collect();
        assert_eq!(select_proxies(&fault("w*"), &proxies).unwrap().len(), 1);
        let search = TargetSearch::from(select_proxies(&fault("db"), &proxies).unwrap_err());
        assert!(
            matches!(&search, TargetSearch::NoMatch { message } if message.ends_with("proxies: web")),
            "{search:?}"
        );
    }

    #[test]
    fn toxic_has_fields_of_fault() {
        let fault = ToxiproxyFault {
            type_: Some("latency".into()),
            stream: ToxicStream::Upstream,
            toxicity_percent: Some(20),
            attributes: [("latency".to_owned(), 100)].into(),
            ..ToxiproxyFault::default()
        };
        assert_eq!(
            build_toxic(&fault, "soak-1"),
            Some(json!({
                "name": "soak-1", "type": "latency", "stream": "upstream", "toxicity": 0.2, "attributes": {"latency": 100},
            }))
        );
        let disabled = ToxiproxyFault { disabled: true, ..ToxiproxyFault::default() };
        assert_eq!(build_toxic(&disabled, "soak-1"), None);
    }
}
