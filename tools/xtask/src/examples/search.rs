//! The example `search`: answers the four questions about the web service, whose causes are planted, while the operator is killed once.

use std::{
    collections::BTreeMap,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::{
    cluster::Running,
    examples::{
        example::{LIMIT, text},
        web_service::{self, NAME as NAMESPACE},
    },
    images::{operator_image, toxiproxy},
    kubectl::Kubectl,
    operator::{self, Operator},
    plugin::Plugin,
    workspace,
};

/// Name of the example and its directory.
pub const NAME: &str = "search";
const SEARCHES: &str = "soaksearches.soak.dev";
/// Number of runs of all searches after whose start the operator is killed.
const KILL_AFTER_RUNS: usize = 12;

/// Name of a search, and the test whether its answer is the planted cause.
type Question = (&'static str, fn(&Value) -> bool);

const QUESTIONS: [Question; 4] = [
    ("first-bad", |answer| answer["firstBad"] == "1.42.5"),
    ("minimal-faults", |answer| answer["faults"] == json!(["isolate-a", "isolate-b"])),
    // Five previews of 200 ms at a time are 25 per second. A queue needs a few more to reach the limit of the check.
    ("capacity", |answer| answer["holds"].as_u64().is_some_and(|rate| (20..=28).contains(&rate))),
    ("comparison", |answer| {
        answer["slower"] == true && answer["ratios"][0]["ratio"].as_f64().is_some_and(|it| (1.1..=1.3).contains(&it))
    }),
];

/// Executes the four searches side by side, and prints the results as JSON.
///
/// # Errors
///
/// Returns an error if a search does not find its planted cause in time.
pub fn run(cluster: &Running) -> Result<()> {
    let all = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig);
    let (kubectl, output) = (all.with_namespace(NAMESPACE), workspace::target().join("examples").join(NAME));
    let (plugin, binary) = (Plugin::build(&all, &output)?, workspace::binary("soak-operator")?);
    eprintln!("building the images");
    web_service::load_core_images(cluster)?;
    cluster.load_image(&toxiproxy::build()?)?;
    operator::install_crds(&all)?;
    let directory = workspace::root().join("examples").join(NAME).display().to_string();
    for manifest in
        ["web-service/manifests/access", "web-service/manifests/storage", "search/toxiproxy", "search/templates"]
    {
        kubectl.apply(&workspace::read(&format!("examples/{manifest}.yaml"))?)?;
    }
    kubectl.apply(str::from_utf8(&plugin.run(&["rbac", &directory])?)?)?;
    for server in ["deployment/postgres", "deployment/toxiproxy"] {
        kubectl.run(&["rollout", "status", server, "--timeout=300s"])?;
    }
    let options = [format!("--watch-namespace={NAMESPACE}"), operator_image::option()];
    let start_operator = |log: &str| Operator::spawn(&binary, &all, &output.join(log), &options);
    let mut operator = start_operator("operator.log")?;
    kubectl.run(&["delete", "--ignore-not-found", "--cascade=foreground", SEARCHES, "--all"])?;
    let (start, mut kills, mut printed) = (Instant::now(), 0, BTreeMap::new());
    for (name, _) in QUESTIONS {
        plugin.run(&["search", "--detach", "--filename", &format!("{directory}/{name}.yaml")])?;
    }
    let statuses = loop {
        let statuses = read_statuses(&kubectl)?;
        for (name, status) in &statuses {
            let line = format!("{name:<15} {:<28} {}", text(&status["answer"], "summary"), text(status, "message"));
            if printed.insert(name.clone(), line.clone()).as_ref() != Some(&line) {
                eprintln!("  {:>6.1}s  {line}", start.elapsed().as_secs_f64());
            }
        }
        if statuses.values().all(|status| status["finishedAt"].is_string()) {
            break statuses;
        }
        if kills == 0 && statuses.values().map(|status| runs(status).len()).sum::<usize>() >= KILL_AFTER_RUNS {
            eprintln!("killing the operator");
            drop(operator);
            (operator, kills) = (start_operator("operator-restarted.log")?, 1);
        }
        ensure!(start.elapsed() < LIMIT, "the searches did not finish within {} s", LIMIT.as_secs());
        thread::sleep(Duration::from_secs(3));
    };
    let seconds = start.elapsed().as_secs();
    operator.stop()?;
    for (name, _) in QUESTIONS {
        plugin.report(NAMESPACE, &format!("search/{name}"), &output.join(name))?;
    }
    eprintln!("Reports: {}", output.join("SEARCH/report.html").display());
    let is_right = |(name, is_planted): &Question| {
        statuses.get(*name).is_some_and(|status| status["phase"] == "Succeeded" && is_planted(&status["answer"]))
    };
    let wrong: Vec<&str> = QUESTIONS.iter().filter(|it| !is_right(it)).map(|it| it.0).collect();
    let answers: BTreeMap<_, _> = statuses.iter().map(|(name, status)| (name, &status["message"])).collect();
    let all_runs = statuses.values().flat_map(runs);
    let results = json!({
        "questions": QUESTIONS.len(), "answeredRight": QUESTIONS.len() - wrong.len(), "operatorKills": kills, "seconds": seconds,
        "runs": all_runs.clone().count(), "skippedRuns": all_runs.filter(|run| run["outcome"] == "Skipped").count(), "answers": answers,
    });
    println!("{results}");
    ensure!(wrong.is_empty(), "searches that did not find the planted cause: {}", wrong.join(", "));
    ensure!(kills == 1, "the searches finished before the operator was killed");
    Ok(())
}

/// Returns the status of each search by its name.
fn read_statuses(kubectl: &Kubectl) -> Result<BTreeMap<String, Value>> {
    let list = kubectl.json(&["get", SEARCHES])?;
    let searches = list["items"].as_array().into_iter().flatten();
    Ok(searches.map(|it| (text(&it["metadata"], "name").to_owned(), it["status"].clone())).collect())
}

fn runs(status: &Value) -> &[Value] {
    status["runs"].as_array().map_or(&[], Vec::as_slice)
}
