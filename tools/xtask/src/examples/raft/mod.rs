//! The example `raft-resilience`: two etcd clusters, and one run per scenario.

mod faults;
mod figures;
mod install;

use std::{fs, path::Path};

use anyhow::{Context, Result, ensure};

use crate::{
    cluster::Running,
    examples::example::{self, FinishedRun, ShortForm, text},
    images::operator_image,
    kubectl::Kubectl,
    operator::Operator,
    plugin::Plugin,
    workspace,
};

/// Name of the example and its directory.
pub const NAME: &str = "raft-resilience";
/// Namespace of both clusters and all runs.
pub(super) const NAMESPACE: &str = "raft-soak";
/// Name of the node helpers' namespace and service account.
const HELPERS: &str = "raft-soak-helpers";
const DIRECTORY: &str = "examples/raft-resilience";
/// Manifest of the run with many cycles and random faults.
const SOAK: &str = "soakrun.yaml";
const SOAK_RUN: &str = "raft-soak";
/// Scenario whose history is not linearizable.
const PLANTED: &str = "stale-reads";
/// Name and number of members of each StatefulSet.
const CLUSTERS: [(&str, u64); 2] = [("etcd3", 3), ("etcd5", 5)];

struct Outcome {
    run: FinishedRun,
    /// Difference from the expected result.
    problem: Option<anyhow::Error>,
}

/// Executes all scenarios and the soak, or one of them, and prints the results as JSON.
///
/// # Errors
///
/// Returns an error if a run does not have the expected result, or if a fault remains.
pub fn run(cluster: &Running, scenario: Option<&str>) -> Result<()> {
    let runs = runs(scenario)?;
    let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
    let output = workspace::target().join("examples").join(NAME);
    install::install(cluster, &kubectl)?;
    let store = output.join("store");
    let plugin = Plugin::build(&kubectl, &store)?;
    let operator = Operator::start(&kubectl, &output.join("operator.log"), &operator_options(&store)?)?;
    let outcomes = runs.iter().map(|path| execute(&kubectl, &plugin, path, &output)).collect::<Result<Vec<_>>>()?;
    operator.stop()?;
    let remaining = faults::remaining(&kubectl)?;
    eprintln!("Reports: {}", output.join("SCENARIO/report.html").display());
    println!("{}", figures::summarize(&outcomes, remaining.len()));
    let problems = outcomes.iter().filter_map(|it| Some(format!("{}: {:#}", it.run.name, it.problem.as_ref()?)));
    let problems: Vec<String> = problems.chain(remaining).collect();
    ensure!(problems.is_empty(), "{}", problems.join("; "));
    Ok(())
}

/// Installs the example, and returns two cycles with random faults.
pub fn short_form(cluster: &Running) -> Result<ShortForm> {
    let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
    install::install(cluster, &kubectl)?;
    let mut run = example::manifest(&format!("{DIRECTORY}/{SOAK}"))?;
    run["spec"]["cycles"] = 2.into();
    Ok(ShortForm::new(run, move || Ok(faults::remaining(&kubectl)?.len())))
}

/// Returns the options for node helpers, which pause and kill processes, and for results in a directory. Creates the directory.
pub fn operator_options(store: &Path) -> Result<Vec<String>> {
    fs::create_dir_all(store)?;
    Ok(vec![
        operator_image::option(),
        format!("--node-helper-namespace={HELPERS}"),
        format!("--node-helper-service-account={HELPERS}"),
        format!("--results-volume-path={}", store.display()),
    ])
}

/// Returns the manifests of all scenarios in alphabetical order, followed by the soak.
fn runs(scenario: Option<&str>) -> Result<Vec<String>> {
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

fn execute(kubectl: &Kubectl, plugin: &Plugin, path: &str, output: &Path) -> Result<Outcome> {
    let manifest = example::manifest(&format!("{DIRECTORY}/{path}"))?;
    let (_, name) = example::identify(&manifest);
    let run = || {
        example::start(kubectl, &manifest)?;
        example::follow(kubectl, NAMESPACE, name, example::LIMIT)
    };
    let status = if name == "performance" { without_other_cluster(kubectl, run)? } else { run()? };
    let report = output.join(name);
    let records = plugin.report(NAMESPACE, name, &report).and_then(|()| plugin.cycles(NAMESPACE, name));
    let (records, unreadable) = records.map_or_else(|error| (Vec::new(), Some(error)), |records| (records, None));
    let run = FinishedRun { name: name.to_owned(), status, records };
    Ok(Outcome { problem: verify(&run, &report).err().or(unreadable), run })
}

/// Stops the cluster of five members during a measurement of the other one. Even without clients, it takes a sixth of a small machine.
fn without_other_cluster<T>(kubectl: &Kubectl, measure: impl FnOnce() -> Result<T>) -> Result<T> {
    let inside = kubectl.with_namespace(NAMESPACE);
    inside.run(&["scale", "statefulset/etcd5", "--replicas=0"])?;
    inside.run(&["wait", "statefulset/etcd5", "--for=jsonpath={.status.replicas}=0", "--timeout=2m"])?;
    let result = measure();
    inside.run(&["scale", "statefulset/etcd5", "--replicas=5"])?;
    inside.run(&["rollout", "status", "statefulset/etcd5", "--timeout=4m"])?;
    result
}

/// Expects that the planted violation fails its run with a link to the counterexample, and that all other runs succeed.
fn verify(run: &FinishedRun, report: &Path) -> Result<()> {
    let (verdict, expected) = (text(&run.status, "phase"), if run.name == PLANTED { "Failed" } else { "Succeeded" });
    ensure!(verdict == expected, "the run finished as {verdict}: {}", text(&run.status, "message"));
    if run.name == PLANTED {
        ensure!(run.steps().any(|step| step["outputs"]["linearizable"] == false), "the run failed for another reason");
        let markdown = fs::read_to_string(report.join("report.md"))?;
        let link = markdown.split(['(', ')']).find(|part| part.ends_with("/counterexample.html"));
        ensure!(link.is_some_and(|link| report.join(link).exists()), "the report has no link to the counterexample");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_include_all_scenarios_and_soak() {
        let all = runs(None).expect("the directory exists");
        assert!(all.len() > 12 && all.ends_with(&[SOAK.to_owned()]), "{all:?}");
        assert_eq!(runs(Some("leader-kill")).expect("the scenario exists"), ["scenarios/leader-kill.yaml"]);
        assert!(runs(Some("no-such")).is_err());
    }
}
