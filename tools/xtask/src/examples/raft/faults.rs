//! Looks for faults that remain on the members.

use std::fs;

use anyhow::{Result, bail};
use serde_json::Value;

use super::{CLUSTERS, NAMESPACE};
use crate::kubectl::Kubectl;

/// Returns descriptions of the faults that remain on targets, without the help of the operator.
pub fn remaining(kubectl: &Kubectl) -> Result<Vec<String>> {
    let mut remaining = Vec::new();
    for (name, members) in CLUSTERS {
        let set = kubectl.json(&["get", "statefulset", name, "-n", NAMESPACE])?;
        if set["spec"]["replicas"] != members {
            remaining.push(format!("{name} has {} replicas", set["spec"]["replicas"]));
        }
        if set["status"]["readyReplicas"] != members {
            remaining.push(format!("{name} has {} ready members", set["status"]["readyReplicas"]));
        }
        for member in 0..members {
            let path = format!("/api/v1/namespaces/{NAMESPACE}/services/{name}-{member}:8474/proxy/proxies");
            let proxies: Value = serde_json::from_str(&kubectl.run(&["get", "--raw", &path])?)?;
            let Some(proxies) = proxies.as_object().filter(|all| !all.is_empty()) else {
                bail!("the Toxiproxy of {name}-{member} has no proxies");
            };
            remaining.extend(
                proxies.iter().flat_map(|(proxy, state)| faults_in_proxy(&format!("{name}-{member}/{proxy}"), state)),
            );
        }
    }
    let policies = kubectl.json(&["get", "networkpolicies", "-n", NAMESPACE])?;
    for policy in policies["items"].as_array().into_iter().flatten() {
        remaining.push(format!("network policy {}", policy["metadata"]["name"]));
    }
    remaining.extend(stopped_processes("etcd")?);
    Ok(remaining)
}

fn faults_in_proxy(proxy: &str, state: &Value) -> Vec<String> {
    let toxics = state["toxics"].as_array().into_iter().flatten();
    let mut remaining: Vec<String> = toxics.map(|toxic| format!("{proxy} has the toxic {}", toxic["name"])).collect();
    if state["enabled"] != true {
        remaining.push(format!("{proxy} is disabled"));
    }
    remaining
}

/// Returns descriptions of all paused processes with this name. The node runs on this machine.
fn stopped_processes(name: &str) -> Result<Vec<String>> {
    let mut stopped = Vec::new();
    for entry in fs::read_dir("/proc")? {
        let directory = entry?.path();
        // The process can exit at any time.
        let Ok(stat) = fs::read_to_string(directory.join("stat")) else { continue };
        if let Some((before, after)) = stat.rsplit_once(") ")
            && before.split_once('(').is_some_and(|(_, it)| it == name)
            && after.starts_with(['T', 't'])
        {
            stopped.push(format!("process {before}) is paused"));
        }
    }
    Ok(stopped)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn toxics_and_disabled_proxy_are_reported() {
        assert!(faults_in_proxy("p", &json!({"enabled": true, "toxics": []})).is_empty());
        let both = faults_in_proxy("p", &json!({"enabled": false, "toxics": [{"name": "soak-1"}]}));
        assert_eq!(both.len(), 2, "{both:?}");
    }
}
