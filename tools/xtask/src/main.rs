//! `cargo xtask`: development tasks, such as local clusters, tests and generated files.

mod background;
mod bench;
mod checks;
mod cluster;
mod demo;
mod examples;
mod existing_cluster;
mod generate;
mod go;
mod images;
mod kubectl;
mod long_run;
mod operator;
mod plugin;
mod reference;
mod s3_server;
mod tools;
mod workspace;

use std::{path::PathBuf, process::ExitCode};

use anyhow::{Result, ensure};
use clap::{Parser, Subcommand};

/// Run development tasks: local clusters, demo, tests, benchmarks and generated files.
#[derive(Parser)]
#[command(name = "cargo xtask")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// Version of Kubernetes from conda-forge, such as 1.34.3. Requires micromamba. Without micromamba, and for `test --all` and benchmarks, the default is to build Kubernetes from source.
    #[arg(long, global = true, value_name = "VERSION")]
    kubernetes: Option<String>,
}

#[derive(Subcommand)]
enum Command {
    /// Start a cluster and the operator, and execute an example run with live progress.
    Demo(demo::Options),
    /// Run all tests, or one group of them. Requires only Rust, Go and root.
    Test(checks::suite::Options),
    /// Execute an example.
    Example {
        /// Name of the example, which is a directory below examples/.
        name: String,
        /// Name of the cluster. The command starts the cluster if it does not run, and removes the workloads of other examples.
        /// hub-switchover and nights use their own clusters.
        #[arg(long, default_value = "demo")]
        cluster: String,
        /// Scenario to run. Defaults to all scenarios, except for hub-switchover, which accepts `all`.
        #[arg(long)]
        scenario: Option<String>,
        /// Duration of the run in hours, instead of the few iterations of a scenario (only ci-soak).
        #[arg(long, value_parser = examples::ci_soak::parse_hours)]
        hours: Option<f64>,
        /// Speed up the simulated hubs by a factor of 30 (hub-switchover), or scale rates, sizes and times to 2 cores (web-service).
        #[arg(long)]
        fast: bool,
        /// Number of cycles (only hub-switchover).
        #[arg(long, default_value_t = 20)]
        cycles: u32,
        /// Follow an existing run after this program or the operator was killed (only hub-switchover).
        #[arg(long)]
        resume: bool,
    },
    /// Build a service of examples/bugs or examples/incidents, and deploy it as deployment/app in the namespace bugs of a running cluster.
    Deploy {
        /// Name of the pair with its variant, such as uvicorn-bare-broken.
        variant: String,
        /// Name of the cluster.
        #[arg(long, default_value = "demo")]
        cluster: String,
    },
    /// Repeat the four large examples on one operator, kill it at random, and judge its resource usage. The last line is JSON.
    Soak(examples::soak::Options),
    /// Test all parsers of untrusted input with modified copies of valid input.
    Fuzz {
        /// Time for each parser in seconds.
        #[arg(long, default_value_t = 60)]
        seconds: u32,
    },
    /// Run the fault campaign, which tests the operator behind a proxy that injects faults.
    Faults(checks::faults::Options),
    /// Find changes of the engine that its tests don't notice. The last line is JSON.
    Mutants(checks::mutants::Options),
    /// Measure the performance of a release build. The last line is JSON.
    Bench(bench::Options),
    /// Judge the recorded soaks again without a cluster, and print what differs from the expected findings. The last line is JSON.
    Replay {
        /// Names of recordings, whose findings and gaps are then printed. Defaults to all.
        names: Vec<String>,
    },
    /// Update all generated files.
    Generate {
        /// Report outdated files instead of updating them.
        #[arg(long)]
        check: bool,
    },
    /// Check all text against the language guide, and the links of the documentation. The last line is JSON.
    LintText,
    /// Build a Go program if it is missing or outdated. The last line is its path.
    Tool {
        /// Name of the program, such as versitygw.
        name: String,
    },
    /// Build the operator image. The last line is the path of the OCI archive.
    Image {
        /// Use the development build, which takes seconds instead of minutes.
        #[arg(long)]
        dev: bool,
    },
    /// Manage Kubernetes clusters on this machine, which are built from source.
    #[command(subcommand)]
    Cluster(ClusterCommand),
}

#[derive(Subcommand)]
enum ClusterCommand {
    /// Start a cluster. The last line is the path of its kubeconfig.
    Up {
        /// Name of the cluster.
        #[arg(long, default_value = "dev")]
        name: String,
        /// Simulate the node and its pods. This is the default without root.
        #[arg(long)]
        simulated: bool,
        /// Start only the control plane, without a node.
        #[arg(long, conflicts_with = "simulated")]
        control_plane: bool,
        /// Number of real nodes, each with its own network namespace and zone. Defaults to 1.
        #[arg(long, conflicts_with_all = ["simulated", "control_plane"], value_parser = clap::value_parser!(u8).range(1..=i64::from(cluster::MAX_NODES)))]
        nodes: Option<u8>,
    },
    /// Stop and delete a cluster.
    Down {
        /// Name of the cluster.
        #[arg(long, default_value = "dev")]
        name: String,
        /// Delete all clusters.
        #[arg(long)]
        all: bool,
    },
    /// List all clusters and their processes.
    Status,
    /// Print the path of a cluster's kubeconfig.
    Kubeconfig {
        /// Name of the cluster.
        #[arg(long, default_value = "dev")]
        name: String,
    },
    /// Load an image from an OCI archive into a cluster.
    LoadImage {
        /// Path of the OCI archive.
        tar: PathBuf,
        /// Name of the cluster.
        #[arg(long, default_value = "dev")]
        name: String,
    },
    /// Build programs for clusters and tests without starting a cluster.
    Build {
        /// Names of the programs. Defaults to all programs.
        names: Vec<String>,
    },
}

fn main() -> ExitCode {
    match run(Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(Arguments { command, kubernetes }: Arguments) -> Result<()> {
    if let Some(version) = kubernetes {
        tools::select_kubernetes(&version);
    } else if matches!(
        command,
        Command::Demo(_)
            | Command::Example { .. }
            | Command::Deploy { .. }
            | Command::Soak(_)
            | Command::Tool { .. }
            | Command::Test(checks::suite::Options { all: false, .. })
    ) || matches!(&command, Command::Bench(options) if options.accepts_any_kubernetes())
    {
        tools::prefer_prebuilt_kubernetes();
    }
    match command {
        Command::Demo(options) => demo::run(options),
        Command::Deploy { variant, cluster } => examples::bugs::deploy(&cluster::running(&cluster)?, &variant),
        Command::Replay { names } => {
            let directory = workspace::root().join(examples::batch::RECORDINGS).display().to_string();
            let arguments: Vec<&str> =
                ["judge", &directory].into_iter().chain(names.iter().map(String::as_str)).collect();
            workspace::run(&workspace::binary("soak-replay")?.to_string_lossy(), &arguments, &[])
        }
        Command::Fuzz { seconds } => checks::suite::fuzz(seconds),
        Command::Test(options) => checks::suite::run(&options),
        Command::Example { name, fast, cycles, resume, scenario, .. } if name == examples::hub_switchover::NAME => {
            let options = examples::hub_switchover::Options { fast, cycles, resume, scenario };
            println!("{}", examples::hub_switchover::run(&options)?);
            Ok(())
        }
        Command::Example { name, cluster, scenario, hours, .. } if name == examples::ci_soak::NAME => {
            examples::ci_soak::run(&prepare_cluster(&cluster, &name)?, scenario.as_deref(), hours)
        }
        Command::Example { name, cluster, scenario, fast, .. } if name == examples::web_service::NAME => {
            examples::web_service::run(&prepare_cluster(&cluster, &name)?, scenario.as_deref(), fast)
        }
        Command::Example { name, cluster, scenario, .. } if name == examples::raft::NAME => {
            examples::raft::run(&prepare_cluster(&cluster, &name)?, scenario.as_deref())
        }
        Command::Example { name, cluster, scenario, .. } if name == examples::search::NAME => {
            ensure!(scenario.is_none(), "--scenario: this example has no scenarios");
            examples::search::run(&prepare_cluster(&cluster, &name)?)
        }
        Command::Example { name, scenario, .. } if name == examples::nights::NAME => {
            ensure!(scenario.is_none(), "--scenario: this example has no scenarios");
            examples::nights::run()
        }
        Command::Example { name, cluster, scenario, .. } => {
            let names = examples::NAMES.join(", ");
            ensure!(name == examples::etcd_restart::NAME, "example {name} does not exist; must be one of {names}");
            ensure!(scenario.is_none(), "--scenario: this example has no scenarios");
            let log = workspace::target().join("examples").join(format!("{name}.log"));
            println!("{}", examples::etcd_restart::run(&prepare_cluster(&cluster, &name)?, &log)?);
            Ok(())
        }
        Command::Soak(options) => examples::soak::run(&options),
        Command::Faults(options) => checks::faults::run(&options),
        Command::Mutants(options) => checks::mutants::run(&options),
        Command::Bench(options) => bench::run(&options),
        Command::Generate { check } => generate::generate(check),
        Command::LintText => checks::text::lint(),
        Command::Tool { name } => {
            println!("{}", tools::path(&name)?.display());
            Ok(())
        }
        Command::Image { dev } => {
            println!(
                "{}",
                (if dev { images::operator_image::for_tests()? } else { images::operator_image::released()? })
                    .display()
            );
            Ok(())
        }
        Command::Cluster(command) => run_cluster(command),
    }
}

fn run_cluster(command: ClusterCommand) -> Result<()> {
    match command {
        ClusterCommand::Up { name, simulated, control_plane, nodes } => {
            let mode = match (simulated, control_plane) {
                (true, _) => Some(cluster::Mode::Simulated),
                (_, true) => Some(cluster::Mode::ControlPlane),
                _ => nodes.map(|_| cluster::Mode::Node),
            };
            println!("{}", cluster::up(&cluster::Options { name, mode, nodes })?.kubeconfig.display());
        }
        ClusterCommand::Down { all: true, .. } => cluster::down_all()?,
        ClusterCommand::Down { name, .. } => cluster::down(&name)?,
        ClusterCommand::Status => cluster::status()?.iter().for_each(|line| println!("{line}")),
        ClusterCommand::Kubeconfig { name } => println!("{}", cluster::running(&name)?.kubeconfig.display()),
        ClusterCommand::LoadImage { tar, name } => cluster::running(&name)?.load_image(&tar)?,
        ClusterCommand::Build { names } => {
            let names: Vec<&str> =
                if names.is_empty() { tools::names() } else { names.iter().map(String::as_str).collect() };
            println!("{}", tools::build(&names)?.display());
        }
    }
    Ok(())
}

/// Starts a cluster unless it runs, and makes room in it for an example.
fn prepare_cluster(name: &str, example: &str) -> Result<cluster::Running> {
    let cluster = cluster::up(&cluster::Options::named(name))?;
    examples::others::remove(&cluster, example)?;
    Ok(cluster)
}
