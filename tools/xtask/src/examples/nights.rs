//! The example `nights`: 30 short runs of a schedule, with a slowdown from night 18 and a flaky failure. It opens their reports from a real
//! S3 server after it has deleted the cluster.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::{
    background::free_address,
    cluster::{self, Running},
    examples::hub_switchover::ALLOW_LOOPBACK,
    images::image::{self, ImageSpec},
    kubectl::Kubectl,
    operator::Operator,
    plugin::Plugin,
    s3_server, workspace,
};

/// Name of the example, its directory, its cluster and its namespace.
pub const NAME: &str = "nights";
const SCHEDULE: &str = "nightly";
const NIGHTS: usize = 30;
/// Night after which the operator is killed.
const CRASH_NIGHT: usize = 12;
/// Address of the S3 server in the manifest.
const PLACEHOLDER: &str = "127.0.0.1:7070";

struct Version {
    tag: &'static str,
    first_night: usize,
    /// Duration of an order in seconds.
    delay: &'static str,
}

const VERSIONS: [Version; 3] = [
    Version { tag: "1.7", first_night: 1, delay: "0.1" },
    Version { tag: "1.8", first_night: 18, delay: "0.4" },
    Version { tag: "1.9", first_night: 24, delay: "0.4" },
];

/// Results that need the cluster.
struct Findings {
    nights_in_history: usize,
    change_night: Option<usize>,
    first_bad_version: Value,
}

/// Runs the example, and prints its results as JSON.
///
/// # Errors
///
/// Returns an error if a night or a report is missing, or if the slowdown is not found.
pub fn run() -> Result<()> {
    let (output, address) = (workspace::target().join("examples").join(NAME), free_address()?);
    let _server = s3_server::start(&output, &address)?;
    let findings = cluster::up(&cluster::Options::named(NAME)).and_then(|cluster| soak(&cluster, &output, &address));
    eprintln!("deleting the cluster");
    cluster::down(NAME)?;
    let Findings { nights_in_history, change_night, first_bad_version } = findings?;
    let plugin = workspace::binary("kubectl-soak")?;
    let opened = (1..=NIGHTS).filter(|night| opens_without_cluster(&plugin, &output, &address, &name(*night))).count();
    eprintln!("Site: {}", output.join("site/index.html").display());
    let results = json!({
        "nights": NIGHTS,
        "nightsInHistory": nights_in_history,
        "changeFoundAtNight": change_night,
        "firstBadVersion": first_bad_version,
        "reportsOpenedWithoutCluster": opened,
    });
    println!("{results}");
    ensure!(nights_in_history == NIGHTS && opened == NIGHTS, "each night must have an entry and a report");
    let slow = &VERSIONS[1];
    ensure!(change_night == Some(slow.first_night), "the change must be found at night {}", slow.first_night);
    ensure!(first_bad_version == slow.tag, "the first bad version must be {}", slow.tag);
    Ok(())
}

fn name(night: usize) -> String {
    format!("night-{night}")
}

fn soak(cluster: &Running, output: &Path, address: &str) -> Result<Findings> {
    let kubectl = Kubectl::new(&cluster.kubectl, &cluster.kubeconfig).with_namespace(NAME);
    let plugin = Plugin::build(&kubectl, output)?;
    let call = |arguments: &[&str]| plugin.run(&[arguments, &["--namespace", NAME]].concat());
    for version in &VERSIONS {
        cluster.load_image(&build_image(version, output)?)?;
    }
    let start_operator = |log: &str| Operator::start(&kubectl, &output.join(log), &[ALLOW_LOOPBACK.to_owned()]);
    let mut operator = start_operator("operator.log")?;
    kubectl.apply(&workspace::read("examples/nights/shop.yaml")?)?;
    let secret = s3_server::CREDENTIALS.map(|(name, value)| format!("--from-literal={name}={value}"));
    kubectl.run(&["create", "secret", "generic", "bucket", &secret[0], &secret[1]])?;
    let manifest = workspace::root().join("examples/nights/schedule.yaml");
    kubectl.apply(str::from_utf8(&call(&["rbac", &manifest.to_string_lossy()])?)?)?;
    let schedule = fs::read_to_string(manifest)?.replace(PLACEHOLDER, address);
    for night in 1..=NIGHTS {
        if let Some(Version { tag, .. }) = VERSIONS.iter().find(|version| version.first_night == night) {
            kubectl.apply(&schedule.replace(&format!("{:?}", VERSIONS[0].tag), &format!("{tag:?}")))?;
        }
        call(&["trigger", SCHEDULE, "--name", &name(night)])?;
        let run = format!("soakruns.soak.dev/{}", name(night));
        kubectl.run(&["wait", &run, "--for=condition=Completed", "--timeout=5m"])?;
        eprintln!(
            "  night {night}: {}",
            kubectl.run(&["get", &run, "--output=jsonpath={.status.phase}: {.status.message}"])?
        );
        if night == CRASH_NIGHT {
            drop(operator);
            operator = start_operator("operator-restarted.log")?;
        }
    }
    // The last entry is the fifth of the second ConfigMap.
    let is_complete = "--for=jsonpath={.status.history.pages[1].runs}=5";
    kubectl.run(&["wait", &format!("soakschedules.soak.dev/{SCHEDULE}"), is_complete, "--timeout=1m"])?;
    eprintln!("{}", String::from_utf8_lossy(&call(&["history", SCHEDULE])?));
    call(&["history", SCHEDULE, "--output", &output.join("site").to_string_lossy()])?;
    let history: Value = serde_json::from_slice(&call(&["history", SCHEDULE, "--json"])?)?;
    let trend: Vec<Value> =
        serde_json::from_slice(&call(&["trend", "-l", &format!("soak.dev/schedule={SCHEDULE}"), "--json"])?)?;
    let latency = trend.iter().find(|row| row["name"] == "checks.latency").context("the trend lacks the check")?;
    let changed_runs: Vec<&Value> = latency["changes"].as_array().into_iter().flatten().map(|it| &it["run"]).collect();

    let search = history["recurrence"]["search"].as_str().context("the history suggests no search")?;
    eprintln!("$ {search}");
    eprint!("{}", String::from_utf8_lossy(&plugin.run(&search.split(' ').skip(2).collect::<Vec<_>>())?));
    let searches = kubectl.json(&["get", "soaksearches.soak.dev"])?;
    operator.stop()?;
    Ok(Findings {
        nights_in_history: history["runs"].as_array().map_or(0, Vec::len),
        change_night: (1..=NIGHTS).find(|night| changed_runs.first().is_some_and(|run| **run == name(*night))),
        first_bad_version: searches["items"][0]["status"]["answer"]["firstBad"].clone(),
    })
}

fn build_image(Version { tag, delay, .. }: &Version, output: &Path) -> Result<PathBuf> {
    let file = output.join(format!("delay-{tag}"));
    fs::write(&file, delay)?;
    let spec = ImageSpec::new(&format!("localhost/shop:{tag}"))
        .file(Path::new("/bin/busybox"), "bin/busybox", 0o755)
        .file(&workspace::root().join("examples/nights/order.sh"), "www/cgi-bin/order", 0o755)
        .file(&file, "delay", 0o644)
        .entrypoint(&["/bin/busybox", "httpd", "-f", "-p", "8080", "-h", "/www"]);
    let applets = ["sh", "cat", "sleep", "wc"];
    image::build(&applets.iter().fold(spec, |spec, applet| spec.link(&format!("bin/{applet}"), "busybox")))
}

/// Returns whether the plugin writes the report of a run from the bucket alone, with all cycles.
fn opens_without_cluster(plugin: &Path, output: &Path, address: &str, run: &str) -> bool {
    let directory = output.join("reports").join(run);
    let mut command = Command::new(plugin);
    command.args(["report", run, "--from=s3://soak/results", "--output"]).arg(&directory);
    command.env_clear().envs(s3_server::CREDENTIALS).env("AWS_ENDPOINT_URL", format!("http://{address}"));
    if let Ok(Output { status, stderr, .. }) = command.output()
        && !status.success()
    {
        eprint!("{}", String::from_utf8_lossy(&stderr));
    }
    let report = fs::read(directory.join("summary.json")).ok().and_then(|it| serde_json::from_slice::<Value>(&it).ok());
    report
        .is_some_and(|report| report["stored"].as_u64() > Some(0) && report["stored"] == report["cycles"]["completed"])
}
