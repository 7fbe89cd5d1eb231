//! `cargo xtask test nodes`: the packaged chart with the released image, on three nodes that pull it from a private registry.

mod faults;
mod first_use;
mod losses;
mod registry;
mod tenant;

use std::{fs, path::Path, process::Command, time::Instant};

use anyhow::{Context, Result, ensure};
use serde::Serialize;
use serde_json::{Value, json};

use crate::{
    cluster::{self, Mode, Running},
    examples::leaks,
    images::{load_images, operator_image},
    kubectl::Kubectl,
    tools, workspace,
};
use tenant::Tenant;

/// Name of the cluster.
pub const CLUSTER: &str = "nodes";
/// Namespace of the operator and the node helpers.
const SYSTEM: &str = "soak-system";
/// Names of the nodes. The first one has the control plane, so it is never lost.
const NODES: [&str; 3] = ["soak-node", "soak-node-2", "soak-node-3"];

/// Name of a scenario and its namespace, and the function that returns an error if the scenario fails.
type Scenario = (&'static str, fn(&Tenant<'_>) -> Result<()>);

const SCENARIOS: [Scenario; 12] = [
    ("private-registry", first_use::private_registry),
    ("spread-k6", first_use::spread_k6),
    ("partition", faults::partition),
    ("delay", faults::delay),
    ("drain", faults::drain),
    ("zone", faults::zone),
    ("lost-worker", losses::worker),
    ("lost-helper", losses::helper),
    ("lost-network", losses::network_of_helper),
    ("lost-leader", losses::leader),
    ("init", first_use::init),
    ("inspector", first_use::inspector),
];

/// Results of the scenarios.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Figures {
    nodes: usize,
    scenarios: usize,
    scenarios_passed: usize,
    faults_left: usize,
    failed: Vec<&'static str>,
}

impl Figures {
    pub const fn have_passed(&self) -> bool {
        self.failed.is_empty() && self.faults_left == 0
    }
}

/// Runs the scenarios on a new cluster, or only those whose name contains a filter.
pub fn run(filter: Option<&str>) -> Result<Figures> {
    let is_selected = |(name, _): &&Scenario| name.contains(filter.unwrap_or_default());
    let scenarios: Vec<&Scenario> = SCENARIOS.iter().filter(is_selected).collect();
    ensure!(!scenarios.is_empty(), "the filter must be part of one of {}", SCENARIOS.map(|(name, _)| name).join(", "));
    let (operator, directory) = (operator_image::released()?, workspace::target().join("nodes"));
    let plugin = workspace::binary("kubectl-soak")?;
    _ = fs::remove_dir_all(&directory);
    fs::create_dir_all(&directory)?;
    cluster::down(CLUSTER)?;
    let nodes = Some(NODES.len().try_into()?);
    let cluster = cluster::up(&cluster::Options { name: CLUSTER.into(), mode: Some(Mode::Node), nodes })?;
    let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
    [load_images::nginx, leaks::images::go].into_iter().try_for_each(|build| cluster.load_image(&build()?))?;
    registry::start(&cluster)?;
    registry::push(&cluster, &operator, registry::OPERATOR)?;
    registry::push(&cluster, &load_images::bare_k6()?, registry::K6)?;
    install(&kubectl, &directory)?;

    let mut figures = Figures { nodes: items(&kubectl, &["nodes"])?.len(), ..Figures::default() };
    for (name, scenario) in scenarios {
        eprintln!("-- {name}");
        let (start, tenant) = (Instant::now(), Tenant::create(&cluster, name, &plugin, &directory)?);
        let result = scenario(&tenant);
        // Helpers and the rules of a node that has returned take a moment to disappear.
        _ = tenant::wait("the end of all faults", || Ok(find_faults(&cluster)?.is_empty()));
        let faults = find_faults(&cluster)?;
        for fault in &faults {
            eprintln!("  left behind: {fault}");
        }
        let outcome = result.as_ref().map_or_else(|error| format!("FAILED: {error:#}"), |()| "passed".into());
        eprintln!("-- {name} after {} s: {outcome}", start.elapsed().as_secs());
        figures.scenarios += 1;
        figures.faults_left += faults.len();
        match result {
            Ok(()) => figures.scenarios_passed += 1,
            Err(_) => figures.failed.push(name),
        }
        tenant.delete()?;
    }
    eprintln!("Reports: {}", directory.join("RUN/report.html").display());
    Ok(figures)
}

/// Packages the chart, and installs it with two replicas, which avoid the node of the control plane.
fn install(kubectl: &Kubectl, directory: &Path) -> Result<()> {
    let other_nodes = json!({"key": "kubernetes.io/hostname", "operator": "NotIn", "values": [NODES[0]]});
    let required = json!({"nodeSelectorTerms": [{"matchExpressions": [other_nodes]}]});
    let secrets = json!([{"name": registry::OPERATOR.owner}]);
    let values = json!({
        "image": {"repository": registry::OPERATOR.repository(), "tag": registry::TAG},
        "imagePullSecrets": secrets,
        "helperImagePullSecrets": secrets,
        "replicaCount": 2,
        "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}},
        "nodeHelper": {"enabled": true},
        "injections": {"allowClusterScoped": true},
    });
    fs::write(directory.join("values.json"), values.to_string())?;
    kubectl.run(&["create", "namespace", SYSTEM])?;
    registry::OPERATOR.create_secret(&kubectl.with_namespace(SYSTEM))?;
    let helm = |arguments: &[&str]| {
        let mut helm = Command::new(tools::path("helm")?);
        output(helm.args(arguments).current_dir(directory).env("KUBECONFIG", kubectl.kubeconfig()))
    };
    helm(&["package", &workspace::root().join("charts/soak-operator").to_string_lossy()])?;
    let package = format!("soak-operator-{}.tgz", env!("CARGO_PKG_VERSION"));
    helm(&["install", "soak-operator", &package, "--namespace", SYSTEM, "--values=values.json", "--wait"]).map(drop)
}

/// Describes each trace of a fault, both in the API and in the networks of the pods.
fn find_faults(cluster: &Running) -> Result<Vec<String>> {
    let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
    let mut injections = items(&kubectl, &["failureinjections.soak.dev", "--all-namespaces"])?;
    injections.retain(|it| it["status"]["finishedAt"].is_null() || it["status"]["reason"] == "LeftBehind");
    let helpers = items(&kubectl, &["pods", "--all-namespaces", "--selector=soak.dev/injection-uid"])?;
    let cordoned = items(&kubectl, &["nodes", "--field-selector=spec.unschedulable=true"])?;
    let objects = [injections, helpers, cordoned].concat();
    let objects = objects.iter().map(|object| format!("{} {}", object["kind"], object["metadata"]["name"]));
    Ok(objects.chain(find_blockades(cluster)).collect())
}

/// Returns the routing rules with which helpers block the traffic of pods.
fn find_blockades(cluster: &Running) -> Vec<String> {
    // The namespace of a pod can disappear at any time.
    let read = |netns: &String| output(Command::new("ip").args(["-n", netns, "rule", "show", "priority", "5"])).ok();
    cluster.pod_networks().iter().filter_map(read).filter(|rules| !rules.is_empty()).collect()
}

/// Returns the objects that `kubectl get` lists.
fn items(kubectl: &Kubectl, arguments: &[&str]) -> Result<Vec<Value>> {
    Ok(serde_json::from_value(kubectl.json(&[&["get"], arguments].concat())?["items"].take())?)
}

/// Runs a program, and returns its output.
fn output(command: &mut Command) -> Result<String> {
    let program = command.get_program().display().to_string();
    let output = command.output().with_context(|| format!("failed to start {program}"))?;
    ensure!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8(output.stdout)?)
}
