//! The example `raft-resilience`: two etcd clusters, and one run per scenario.

use std::fs;

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

use crate::{
    cluster::Running,
    examples::example::{self, ExampleResults, FinishedRun, text},
    images::{operator_image, toxiproxy},
    kubectl::Kubectl,
    workspace,
};

/// Namespace of both clusters and all runs.
pub const NAMESPACE: &str = "raft-soak";
/// Name of the node helpers' namespace and service account.
const HELPERS: &str = "raft-soak-helpers";
const DIRECTORY: &str = "examples/raft-resilience";
/// Manifest of the run with many cycles and random faults.
const SOAK: &str = "soakrun.yaml";
/// Name and number of members of each StatefulSet.
const CLUSTERS: [(&str, u64); 2] = [("etcd3", 3), ("etcd5", 5)];

/// Returns the manifests of all scenarios in alphabetical order, followed by the soak.
pub fn runs(scenario: Option<&str>) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(workspace::root().join(DIRECTORY).join("scenarios"))? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        names.extend(name.strip_suffix(".yaml").map(str::to_owned));
    }
    names.sort();
    let path = |name: &String| format!("scenarios/{name}.yaml");
    match scenario {
        None => Ok(names.iter().map(path).chain([SOAK.to_owned()]).collect()),
        Some("soak") => Ok(vec![SOAK.to_owned()]),
        Some(name) => {
            let found = names.iter().find(|it| *it == name).map(path);
            Ok(vec![found.with_context(|| {
                format!("scenario {name} does not exist; must be one of soak, {}", names.join(", "))
            })?])
        }
    }
}

/// Allows the operator to run node helpers, which pause and kill processes. Returns the options of the operator.
pub fn allow_helpers(cluster: &Running, kubectl: &Kubectl) -> Result<Vec<String>> {
    cluster.load_image(&operator_image::for_tests()?)?;
    kubectl.apply(&workspace::read(&format!("{DIRECTORY}/helpers.yaml"))?)?;
    let options = [
        ("--helper-image", operator_image::REFERENCE),
        ("--node-helper-namespace", HELPERS),
        ("--node-helper-service-account", HELPERS),
    ];
    Ok(options.iter().flat_map(|(name, value)| [(*name).to_owned(), (*value).to_owned()]).collect())
}

/// Loads the images, creates both clusters, and waits until they are ready.
pub fn prepare(cluster: &Running, kubectl: &Kubectl) -> Result<()> {
    example::load_ledger(cluster)?;
    cluster.load_image(&toxiproxy::build()?)?;
    let manifests = ["common.yaml", "etcd-3.yaml", "etcd-5.yaml"].map(|file| format!("{DIRECTORY}/{file}"));
    example::apply_with_volumes(cluster, kubectl, NAMESPACE, &manifests.each_ref().map(String::as_str))?;
    for (name, members) in CLUSTERS {
        eprintln!("waiting for {name} with {members} members");
        kubectl.run(&["rollout", "status", &format!("statefulset/{name}"), "-n", NAMESPACE, "--timeout=240s"])?;
    }
    Ok(())
}

/// Returns the results of all runs.
pub fn results(kubectl: &Kubectl, finished: &[FinishedRun]) -> Result<ExampleResults> {
    let remaining = remaining_faults(kubectl)?;
    for fault in &remaining {
        eprintln!("remaining fault: {fault}");
    }
    let failed: Vec<String> = finished
        .iter()
        .filter(|run| !run.succeeded())
        .map(|run| format!("{} finished as {}: {}", run.name, text(&run.status, "phase"), text(&run.status, "message")))
        .collect();
    let (soaks, scenarios): (Vec<&FinishedRun>, Vec<&FinishedRun>) =
        finished.iter().partition(|run| run.name == "raft-soak");
    let (lost, invented) = (sum(finished, "lostWrites"), sum(finished, "inventedWrites"));
    let reordered = sum(finished, "reorderedWrites");
    let succeeded = failed.is_empty() && remaining.is_empty() && lost + invented + reordered == 0;
    let summary = json!({
        "verdict": if succeeded { "Succeeded" } else { "Failed" },
        "scenarios": scenarios.len(),
        "scenariosPassed": scenarios.iter().filter(|run| run.succeeded()).count(),
        "soakCycles": soaks.iter().map(|run| run.records.len()).sum::<usize>(),
        "keysVerified": sum(finished, "keysVerified"),
        "lostWrites": lost,
        "inventedWrites": invented,
        "reorderedWrites": reordered,
        "reelectionSecondsMax": maximum(finished.iter().flat_map(|run| run.output_values("reelectionSeconds"))),
        "writeGapSecondsMax": maximum(write_gaps(finished)),
        "catchUpSecondsMax": maximum(finished.iter().flat_map(|run| run.output_values("catchUpSeconds"))),
        "faultsInjected": count_faults(finished),
        "faultsLeft": remaining.len(),
    });
    let failure = (!succeeded).then(|| {
        let counts = format!(
            "{lost} lost, {invented} invented and {reordered} reordered writes, {} remaining faults",
            remaining.len()
        );
        failed.into_iter().chain([counts]).collect::<Vec<_>>().join("; ")
    });
    Ok(ExampleResults { summary, failure })
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "counts of writes")]
fn sum(finished: &[FinishedRun], output: &str) -> u64 {
    finished.iter().flat_map(|run| run.output_values(output)).sum::<f64>() as u64
}

fn maximum(numbers: impl Iterator<Item = f64>) -> Option<f64> {
    numbers.reduce(f64::max)
}

/// Returns the longest times without an acknowledged write in seconds. Load steps during a loss of quorum have another name, because writes
/// must fail there.
fn write_gaps(finished: &[FinishedRun]) -> impl Iterator<Item = f64> {
    let loads = finished.iter().flat_map(FinishedRun::steps).filter(|step| step["name"] == "load");
    loads.filter_map(|step| Some(step.pointer("/outputs/longestGapMilliseconds")?.as_f64()? / 1000.0))
}

/// Returns the number of injected faults.
fn count_faults(finished: &[FinishedRun]) -> usize {
    finished.iter().flat_map(FinishedRun::steps).filter(|step| step.pointer("/outputs/fault").is_some()).count()
}

/// Returns descriptions of the faults that remain on targets, without the help of the operator.
fn remaining_faults(kubectl: &Kubectl) -> Result<Vec<String>> {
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
            let path = format!("/api/v1/namespaces/{NAMESPACE}/services/{name}-{member}-toxiproxy:8474/proxy/proxies");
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
    use super::*;

    #[test]
    fn toxics_and_disabled_proxy_are_reported() {
        assert!(faults_in_proxy("p", &json!({"enabled": true, "toxics": []})).is_empty());
        let both = faults_in_proxy("p", &json!({"enabled": false, "toxics": [{"name": "soak-1"}]}));
        assert_eq!(both.len(), 2, "{both:?}");
    }

    #[test]
    fn runs_include_all_scenarios_and_soak() {
        let all = runs(None).expect("the directory exists");
        assert!(all.len() > 12 && all.ends_with(&[SOAK.to_owned()]), "{all:?}");
        assert_eq!(runs(Some("leader-kill")).expect("the scenario exists"), ["scenarios/leader-kill.yaml"]);
        assert!(runs(Some("no-such")).is_err());
    }
}
