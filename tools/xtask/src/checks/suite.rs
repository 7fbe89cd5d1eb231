//! `cargo xtask test`: all tests, or one group of them.

use std::{
    fs,
    io::{BufRead, BufReader},
    path::Path,
    process::Stdio,
    thread,
};

use anyhow::{Context, Result, anyhow, bail};
use clap::ValueEnum;
use serde_json::{Value, json};

use crate::{
    bench,
    checks::{
        audit, faults, installation, integrations, kernel, linters, nodes,
        queue::{self, Job, Program, Slots},
        summary::{Summary, describe_panics, part},
        text, windows,
    },
    cluster::{self, Running},
    examples::{ci_soak, hub_switchover, leaks, nights, raft, search, web_service},
    generate,
    images::{load_images, operator_image, toxiproxy},
    kubectl::Kubectl,
    operator, tools, workspace,
};

/// Cluster in which the tests run.
const CLUSTER: &str = "test";
/// Cluster for the example web-service, whose measurements need the whole machine.
const WEB_SERVICE_CLUSTER: &str = "service";
const RAFT_CLUSTER: &str = "raft";
const SEARCH_CLUSTER: &str = "search";
/// Cluster for the chart, whose operator and CRDs affect all namespaces.
const CHART_CLUSTER: &str = "chart";
/// Cluster for the integrations, which add an API and a firewall.
const INTEGRATIONS_CLUSTER: &str = "addons";
/// Versions of Kubernetes on conda-forge on which `--all` tests the chart: the oldest supported one, and the last one without streaming lists.
const OLDER_KUBERNETES: [&str; 2] = ["1.30.3", "1.33.4"];
/// Cluster for the fault campaign.
const CAMPAIGN_CLUSTER: &str = "faulty";
/// Starts of the names of the longest tests on a cluster, which start first.
const LONG_TESTS: [&str; 8] = [
    "developer::",
    "first_soak::",
    "installed_chart",
    "many_cycles::",
    "crash::",
    "consistency::",
    "faults_node::",
    "object_store::",
];
/// Starts of the names of the tests that measure the CPU or latencies.
const MEASURING_TESTS: [&str; 2] = ["leaks::", "loads::"];
/// Most tests on a cluster wait, so there can be more than cores.
const CLUSTER_SLOTS: Slots = Slots { all: 8, measuring: 2 };
/// Programs of unit tests that take the most time. Each ends with a few tests that use one core.
const LONG_PROGRAMS: [&str; 3] = ["soak-replay", "soak_engine", "soak_operator"];
const UNIT_SLOTS: Slots = Slots { all: 2, measuring: 0 };
/// Start of the name of a slow test of a rare case. Without a group, only `--all` includes such tests.
const RARE_TESTS: &str = "::rare_";
/// Attacks on an operator that watches all namespaces. No other test can run at the same time.
const EXCLUSIVE_TESTS: &str = "neighbor::";
/// Attacks that run at the same time.
const THREADS: &str = "--test-threads=3";
/// Go programs that the tests need in addition to those of a cluster.
const TOOLS: [&str; 4] = ["helm", "kwok", "toxiproxy-server", "versitygw"];

/// Groups of tests, in the order in which they run.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Group {
    /// Formatting and lints. They run only if you name this group.
    Lint,
    /// Secrets, scripts, workflows and dependencies. Requires micromamba, or actionlint and cargo-deny.
    Audit,
    /// Unit tests, generated files and manifests.
    Unit,
    /// Line coverage of the unit tests. Requires rustup, and micromamba or cargo-llvm-cov. The last line is JSON.
    Coverage,
    /// Tests on a cluster.
    Cluster,
    /// Waits that follow a write of the same run, with delayed watch events. The last line is JSON.
    Consistency,
    /// Alertmanager, Argo Rollouts, Flux, kube-router, metrics-server and the OpenTelemetry Collector, which take minutes to build. Without a group, only `--all` includes them.
    Integrations,
    /// The dashboards, as Grafana's packages format and draw them. Requires Node.js. Without a group, only `--all` includes them.
    Dashboards,
    /// Installation by the chart.
    Chart,
    /// The packaged chart, and the plugin from the last commit, outside of the checkout. Without a group, only `--all` includes it.
    Installation,
    /// The packaged chart and the released image on three nodes, with a private registry and lost nodes. Without a group, only `--all` includes it. The last line is JSON.
    Nodes,
    /// The helper on Debian's kernel with cgroup v2, in QEMU. Without a group, only `--all` includes it. The last line is JSON.
    Kernel,
    /// Compilation of the plugin for Windows. Requires micromamba. Without a group, only `--all` includes it.
    Windows,
    /// Attacks by hostile tenants and servers. The last line is JSON.
    Hostile,
    /// The fault campaign. Without a group, only `--all` also runs it with disabled guards. The last line is JSON.
    Faults,
}

/// Options of `cargo xtask test`.
#[derive(clap::Args)]
pub struct Options {
    /// Group to run. Defaults to all groups except lint.
    group: Option<Group>,
    /// Run only tests whose name contains this string, such as `injections::`.
    #[arg(requires = "group")]
    filter: Option<String>,
    /// Keep the clusters after the tests.
    #[arg(long)]
    keep_cluster: bool,
    /// Build the newest Kubernetes from source, and also run the slow tests of rare cases, the whole audit, the coverage, the integrations, the dashboards, the installation, several nodes, cgroup v2, the plugin for Windows, the chart on older versions of Kubernetes, the examples ci-soak, hub-switchover, nights, raft-resilience, search and web-service, and the fault campaign with 1,000 seeds. Takes hours.
    #[arg(long, conflicts_with = "group")]
    pub all: bool,
}

/// Runs the tests.
///
/// # Errors
///
/// Returns an error if a group fails. Clusters are removed in this case, too.
pub fn run(options: &Options) -> Result<()> {
    let filter = options.filter.as_deref();
    match options.group {
        None => all(options),
        Some(Group::Lint) => lint(),
        Some(Group::Audit) => audit::files().and_then(|()| audit::workflows_and_dependencies()),
        Some(Group::Unit) => {
            let mut summary = Summary::default();
            summary.run("unit tests", || unit(filter.as_slice()));
            summary.run("generated files", || generate::generate(true));
            summary.run("manifests", || manifests(filter));
            summary.finish()
        }
        Some(Group::Coverage) => audit::coverage(),
        Some(Group::Cluster) => with_cluster(CLUSTER, options, |cluster| {
            on_cluster(cluster, &["--test=cluster"], &environment(cluster)?, filter.as_slice())
        }),
        Some(Group::Consistency) => with_cluster(CLUSTER, options, |cluster| {
            println!("{}", last_json("cluster", "consistency::", &environment(cluster)?)?);
            Ok(())
        }),
        Some(Group::Integrations) => {
            with_cluster(INTEGRATIONS_CLUSTER, options, |cluster| integrations(cluster, filter))
        }
        Some(Group::Dashboards) => with_cluster(CLUSTER, options, |cluster| dashboards(environment(cluster)?)),
        Some(Group::Chart) => with_cluster(CHART_CLUSTER, options, |cluster| chart(cluster, filter)),
        Some(Group::Installation) => install_on_new_cluster(options),
        Some(Group::Nodes) => on_several_nodes(options),
        Some(Group::Kernel) => kernel::run(filter),
        Some(Group::Windows) => windows::run(),
        Some(Group::Hostile) => with_cluster(CLUSTER, options, |cluster| hostile(filter, &environment(cluster)?, &[])),
        Some(Group::Faults) => campaign(options),
    }
}

/// Runs all groups except the lints. A failed group doesn't stop the others.
fn all(options: &Options) -> Result<()> {
    // The Rust compiler often uses one core only, so the Go programs are built at the same time.
    let programs = thread::spawn(|| {
        tools::build(&[tools::CONTROL_PLANE, tools::NODE, &TOOLS].concat())?;
        tools::prometheus()?;
        tools::k6()?;
        tools::debian("chromium")
    });
    let mut summary = Summary::default();
    // Built one at a time before their first use, the programs would use one core only.
    if !summary.run("build", || workspace::run("cargo", &["build", "--workspace", "--bins", "--tests"], &[])) {
        return summary.finish();
    }
    let skipped: &[&str] = if options.all { &[] } else { &["--skip", RARE_TESTS] };
    summary.run("unit tests", || unit(skipped));
    summary.run("generated files", || generate::generate(true));
    summary.run("Go programs", || programs.join().map_err(|_| anyhow!("the build panicked"))?.map(drop));
    summary.run("inspector of Node.js", with_node);
    summary.run("secrets and scripts", audit::files);
    summary.run("manifests", || manifests(None));
    summary.run("accuracy of loads", bench::check_load_accuracy);
    let started = with_cluster(CLUSTER, options, |cluster| {
        let environment = part("images", || environment(cluster))?;
        summary.run("tests on a cluster", || {
            on_cluster(cluster, &["--test=cluster", "--test=install"], &environment, skipped)
        });
        summary.run("attacks", || hostile(None, &environment, skipped));
        if options.all {
            summary.run("dashboards", || dashboards(environment.clone()));
            summary.run("CI soak", || ci_soak::run(cluster, None, None));
        }
        Ok(())
    });
    if started.is_err() {
        summary.run("cluster and images", || started);
    }
    if options.all {
        long_groups(options, &mut summary);
    }
    summary.run("fault campaign", || campaign(options));
    summary.finish()
}

/// Runs the groups and examples that only `--all` includes.
fn long_groups(options: &Options, summary: &mut Summary) {
    summary.run("workflows and dependencies", audit::workflows_and_dependencies);
    summary.run("coverage", audit::coverage);
    let long_runs = ["test", "--workspace", "--lib", "--", "--ignored", "long_runs::"];
    let error_rates = ["test", "--workspace", "--lib", "--", "adaptive_schedule::"];
    summary.run("error rates of residues", || workspace::run("cargo", &error_rates, &[("SOAK_EXPLORE", "long")]));
    summary.run("simulated run of 30 days", || workspace::run("cargo", &long_runs, &[]));
    summary.run("integrations", || with_cluster(INTEGRATIONS_CLUSTER, options, |cluster| integrations(cluster, None)));
    for version in OLDER_KUBERNETES {
        summary.run(&format!("chart on Kubernetes {version}"), || chart_on(version));
    }
    summary.run("installation", || install_on_new_cluster(options));
    summary.run("several nodes", || on_several_nodes(options));
    summary.run("cgroup v2", || kernel::run(None));
    summary.run("plugin for Windows", windows::run);
    summary.run("hub switchover", || {
        let result = [None, Some("all".to_owned())].into_iter().try_for_each(|scenario| {
            let options = hub_switchover::Options { fast: true, cycles: 20, resume: false, scenario };
            hub_switchover::run(&options).map(|figures| println!("{figures}"))
        });
        hub_switchover::HUBS.into_iter().try_for_each(|hub| remove(hub, options)).and(result)
    });
    summary.run("Raft resilience", || with_cluster(RAFT_CLUSTER, options, |cluster| raft::run(cluster, None)));
    summary.run("web service", || {
        with_cluster(WEB_SERVICE_CLUSTER, options, |cluster| web_service::run(cluster, None, true))
    });
    summary.run("search", || with_cluster(SEARCH_CLUSTER, options, search::run));
    summary.run("nights", nights::run);
}

/// Runs each parser of untrusted input on changed copies of valid input, all at the same time.
///
/// # Errors
///
/// Returns an error if an input causes a panic or allocates too much memory.
pub fn fuzz(seconds: u32) -> Result<()> {
    let arguments = ["test", "--workspace", "--test", "hostile", "--", "fuzz::", "--show-output", "--test-threads=16"];
    workspace::run("cargo", &arguments, &[("SOAK_TEST_FUZZ_SECONDS", &seconds.to_string())])
}

/// Attacks the operator for five minutes. Returns the ratio of the durations of another tenant's runs with and without the attack.
///
/// # Errors
///
/// Returns an error if a run of the other tenant fails.
pub fn attack_neighbor(cluster: &Running) -> Result<f64> {
    let mut environment = environment(cluster)?;
    environment.push(("SOAK_TEST_ATTACK_SECONDS", "300".into()));
    let results: Value = serde_json::from_str(&last_json("hostile", EXCLUSIVE_TESTS, &environment)?)?;
    results["neighborSlowdown"].as_f64().context("the test printed no neighborSlowdown")
}

fn lint() -> Result<()> {
    let mut summary = Summary::default();
    summary.run("formatting", || workspace::run("cargo", &["fmt", "--all", "--check"], &[]));
    summary.run("text", text::lint);
    summary.run("Python and Go", linters::run);
    let clippy = ["clippy", "--quiet", "--workspace", "--all-targets", "--", "--deny", "warnings"];
    summary.run("lints", || workspace::run("cargo", &clippy, &[]));
    summary.finish()
}

fn unit(arguments: &[&str]) -> Result<()> {
    let job = |program: Program| Job {
        title: program.name.clone(),
        program,
        arguments: arguments.iter().map(ToString::to_string).collect(),
        measures: false,
    };
    let jobs = queue::build(&["--lib", "--bins"])?.into_iter().map(job).collect();
    queue::run(longest_first(jobs, &LONG_PROGRAMS), UNIT_SLOTS, &[])
}

/// Runs the unit tests of the inspector that need Node.js.
fn with_node() -> Result<()> {
    let node = text(&leaks::images::node_program()?);
    let arguments = ["test", "--workspace", "--lib", "--", "--ignored", "runtimes::node::"];
    workspace::run("cargo", &arguments, &[("SOAK_TEST_NODE", &node)])
}

fn manifests(filter: Option<&str>) -> Result<()> {
    tools::debian("lua5.1")?;
    tools::debian("jq")?;
    let environment = [
        ("SOAK_TEST_HELM", text(&tools::path("helm")?)),
        ("SOAK_TEST_KUBECTL", text(&tools::path("kubectl")?)),
        ("SOAK_TEST_PROMTOOL", text(&tools::promtool()?)),
    ];
    run_tests("offline", &filter.into_iter().collect::<Vec<_>>(), &environment)
}

fn chart(cluster: &Running, filter: Option<&str>) -> Result<()> {
    cluster.load_image(&operator_image::for_tests()?)?;
    workspace::binary("kubectl-soak")?;
    let environment = [
        ("SOAK_TEST_HELM", text(&tools::path("helm")?)),
        ("SOAK_TEST_IMAGE", operator_image::REFERENCE.into()),
        ("SOAK_TEST_KUBECONFIG", text(&cluster.kubeconfig)),
    ];
    run_tests("install", &filter.into_iter().collect::<Vec<_>>(), &environment)
}

/// Tests the chart in another process, because a process uses only one version of Kubernetes.
fn chart_on(version: &str) -> Result<()> {
    // A cluster that was kept can have another version.
    cluster::down(CHART_CLUSTER)?;
    let arguments = ["xtask", "--kubernetes", version, "test", "chart"];
    workspace::run("cargo", &arguments, &[])
}

fn install_on_new_cluster(options: &Options) -> Result<()> {
    cluster::down(CHART_CLUSTER)?;
    with_cluster(CHART_CLUSTER, options, installation::run)
}

fn on_several_nodes(options: &Options) -> Result<()> {
    let result = nodes::run(options.filter.as_deref());
    remove(nodes::CLUSTER, options)?;
    let figures = result?;
    println!("{}", serde_json::to_string(&figures)?);
    if figures.have_passed() { Ok(()) } else { bail!("a scenario has failed, or has left a fault") }
}

fn integrations(cluster: &Running, filter: Option<&str>) -> Result<()> {
    let environment = [environment(cluster)?, integrations::prepare(cluster)?].concat();
    run_tests("cluster", &["--ignored", &format!("integrations::{}", filter.unwrap_or_default())], &environment)
}

/// Installs Grafana's packages and tests the dashboards. The screenshots remain next to the packages.
fn dashboards(mut environment: Vec<(&str, String)>) -> Result<()> {
    let directory = workspace::target().join("grafana");
    fs::create_dir_all(&directory)?;
    for file in ["package.json", "package-lock.json"] {
        fs::copy(workspace::root().join("tests/grafana").join(file), directory.join(file))?;
    }
    workspace::run("npm", &["install", "--silent", "--ignore-scripts", "--prefix", &text(&directory)], &[])?;
    environment.push(("SOAK_TEST_GRAFANA", text(&directory)));
    run_tests("cluster", &["--ignored", "dashboards::"], &environment)?;
    eprintln!("Screenshots: {}", directory.join("soak-*.png").display());
    Ok(())
}

fn campaign(options: &Options) -> Result<()> {
    let seeds = if options.all { faults::LONG } else { faults::SHORT };
    let complete = faults::Options::campaign(seeds, CAMPAIGN_CLUSTER);
    let campaign = if options.all || options.group.is_some() { complete } else { complete.without_guards() };
    let result = faults::run(&campaign);
    remove(CAMPAIGN_CLUSTER, options)?;
    result
}

/// Runs each test of some programs in its own process. `filters` are arguments of the test harness.
fn on_cluster(cluster: &Running, programs: &[&str], environment: &[(&str, String)], filters: &[&str]) -> Result<()> {
    let mut jobs = Vec::new();
    for program in queue::build(programs)? {
        let ignored = program.list(&["--ignored"])?;
        for title in program.list(filters)?.into_iter().filter(|name| !ignored.contains(name)) {
            let measures = MEASURING_TESTS.iter().any(|start| title.starts_with(start));
            jobs.push(Job {
                arguments: vec!["--exact".into(), title.clone()],
                title,
                program: program.clone(),
                measures,
            });
        }
    }
    if jobs.is_empty() {
        bail!("no test matches {}", filters.join(" "));
    }
    // Otherwise, each process would apply them.
    operator::install_crds(&Kubectl::new(&cluster.kubectl, &cluster.kubeconfig))?;
    let environment = [environment, &[("SOAK_TEST_HAS_CRDS", "true".into())]].concat();
    queue::run(longest_first(jobs, &LONG_TESTS), CLUSTER_SLOTS, &environment)
}

fn longest_first(mut jobs: Vec<Job>, long: &[&str]) -> Vec<Job> {
    jobs.sort_by_key(|job| long.iter().position(|start| job.title.starts_with(start)).unwrap_or(long.len()));
    jobs
}

/// Runs tests of a program below `tests/`.
fn run_tests(program: &str, arguments: &[&str], environment: &[(&str, String)]) -> Result<()> {
    let (succeeded, lines) = read_tests(program, arguments, environment)?;
    if !succeeded {
        bail!("tests in tests/{program} failed\n{}", describe_panics(&lines));
    }
    Ok(())
}

/// Runs tests, and returns the last line of JSON that they print.
fn last_json(program: &str, filter: &str, environment: &[(&str, String)]) -> Result<String> {
    let (succeeded, lines) = read_tests(program, &[filter, "--nocapture"], environment)?;
    if !succeeded {
        bail!("the tests failed");
    }
    lines.into_iter().rfind(|line| line.starts_with('{')).context("the tests printed no JSON")
}

/// Runs the attacks. Prints the number of attacks, the number of successful attacks, and the highest measurements.
fn hostile(filter: Option<&str>, environment: &[(&str, String)], skipped: &[&str]) -> Result<()> {
    let parts = filter
        .map_or_else(|| vec![vec!["--skip", EXCLUSIVE_TESTS], vec![EXCLUSIVE_TESTS]], |filter| vec![vec![filter]]);
    let common: Vec<&str> = skipped.iter().copied().chain(["--show-output", THREADS]).collect();
    let (mut succeeded, mut lines) = (true, Vec::new());
    for part in parts {
        let result = read_tests("hostile", &[&part[..], &common].concat(), environment)?;
        succeeded &= result.0;
        lines.extend(result.1);
    }
    let results =
        |result: &str| lines.iter().filter(|line| line.starts_with("test ") && line.ends_with(result)).count();
    let measurements: Vec<Value> = lines.iter().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let largest = |name: &str| measurements.iter().filter_map(|it| it[name].as_f64()).max_by(f64::total_cmp);
    let failed = results("... FAILED");
    println!(
        "{}",
        json!({
            "attacks": results("... ok") + failed,
            "attacksSucceeded": failed,
            "peakMegabytes": largest("peakBytes").map(|bytes| bytes / f64::from(1 << 20)),
            "neighborSlowdown": largest("neighborSlowdown"),
        })
    );
    if succeeded { Ok(()) } else { bail!("{failed} attacks succeeded") }
}

/// Runs tests and prints their output. Returns whether all tests succeeded, and the lines of the output.
fn read_tests(program: &str, arguments: &[&str], environment: &[(&str, String)]) -> Result<(bool, Vec<String>)> {
    let all = [&["test", "--workspace", "--test", program, "--"], arguments].concat();
    let mut child = workspace::command("cargo", &all, &borrowed(environment)).stdout(Stdio::piped()).spawn()?;
    let lines = BufReader::new(child.stdout.take().context("stdout is piped")?)
        .lines()
        .inspect(|line| eprintln!("{}", line.as_deref().unwrap_or_default()))
        .collect::<Result<_, _>>()?;
    Ok((child.wait()?.success(), lines))
}

/// Returns the variables that tests on a cluster read, and loads the images that they use.
fn environment(cluster: &Running) -> Result<Vec<(&'static str, String)>> {
    cluster.load_image(&toxiproxy::build()?)?;
    cluster.load_image(&operator_image::for_tests()?)?;
    load_images::load_all(cluster)?;
    for build in [leaks::images::go, leaks::images::java, leaks::images::node, web_service::postgres_image] {
        cluster.load_image(&build()?)?;
    }
    workspace::binary("kubectl-soak")?;
    tools::debian("jq")?;
    let faketime = format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
    tools::install(&[
        (&faketime, "libfaketime"),
        ("/usr/bin/curl", "curl"),
        ("/usr/bin/redis-cli", "redis-tools"),
        ("/usr/sbin/nft", "nftables"),
    ])?;
    let psql = tools::debian_server("postgresql-client-15", "usr/lib/postgresql/15/bin/psql")?;
    Ok(vec![
        ("SOAK_TEST_CHROMIUM", text(&tools::debian("chromium")?)),
        ("SOAK_TEST_ETCD", text(&tools::path("etcd")?)),
        ("SOAK_TEST_FAKETIME", faketime),
        ("SOAK_TEST_HELM", text(&tools::path("helm")?)),
        ("SOAK_TEST_IMAGE", operator_image::REFERENCE.into()),
        ("SOAK_TEST_KUBE_APISERVER", text(&tools::path("kube-apiserver")?)),
        ("SOAK_TEST_KUBECONFIG", text(&cluster.kubeconfig)),
        ("SOAK_TEST_KUBECTL", text(&cluster.kubectl)),
        ("SOAK_TEST_PROMETHEUS", text(&tools::prometheus()?)),
        ("SOAK_TEST_PSQL", text(&psql)),
        ("SOAK_TEST_VERSITYGW", text(&tools::path("versitygw")?)),
    ])
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

fn borrowed<'a>(environment: &'a [(&'a str, String)]) -> Vec<(&'a str, &'a str)> {
    environment.iter().map(|(name, value)| (*name, value.as_str())).collect()
}

/// Starts a cluster, and removes it after the work.
fn with_cluster(name: &str, options: &Options, work: impl FnOnce(&Running) -> Result<()>) -> Result<()> {
    let result = part("cluster", || cluster::up(&cluster::Options::named(name))).and_then(|cluster| work(&cluster));
    remove(name, options)?;
    result
}

fn remove(cluster: &str, options: &Options) -> Result<()> {
    if options.keep_cluster { Ok(()) } else { part("cluster removal", || cluster::down(cluster)) }
}
