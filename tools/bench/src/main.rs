//! Measures the performance of a release build. Most benchmarks also measure the limit of the cluster and report a ratio, which depends
//! less on the machine.
//!
//! Prints progress and missed goals to stderr, and the results as a JSON object to stdout.

mod analysis;
mod browser;
mod cluster;
mod fleet;
mod growth;
mod load;
mod operator;
mod proxy;
mod records;
mod recovery;
mod report;
mod requests;
mod results;
mod scale;
mod search;
mod start;
mod step_latency;
mod throughput;
mod verdicts;

use std::{path::PathBuf, process::ExitCode};

use anyhow::Result;
use clap::{Args, CommandFactory, Parser, Subcommand, ValueEnum, error::ErrorKind};

use crate::{cluster::Cluster, results::Results};

#[derive(Debug, Parser)]
#[command(name = "soak-bench", subcommand_negates_reqs = true, args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    offline: Option<OfflineBenchmark>,
    #[command(flatten)]
    options: Option<Options>,
}

/// Benchmark that needs no cluster.
#[derive(Debug, Subcommand)]
enum OfflineBenchmark {
    /// Measure the statistics of a long run.
    Analysis {
        /// Number of cycles in the run and in its baseline. Defaults to 10,000.
        #[arg(long)]
        cycles: Option<u64>,
    },
    /// Measure error rates of the statistics.
    Verdicts {
        /// CSV file with measured durations of equal runs. Each line is `BENCHMARK,FORK,VALUE,...`, with values around 1.
        #[arg(long)]
        data: Option<PathBuf>,
    },
    /// Measure the cost and the error rates of searches.
    Search,
    /// Measure the accuracy and the cost of the workers of loads.
    Load(load::Options),
    /// Compare the verdicts on scripts with those of k6 and Locust alone.
    Fidelity(load::fidelity::Options),
    /// Measure how long a browser needs to open a report.
    Report {
        /// Path of Chromium.
        #[arg(long)]
        chromium: PathBuf,
        /// Directory for the reports.
        #[arg(long)]
        directory: PathBuf,
    },
}

/// Options of a benchmark on a cluster.
#[derive(Clone, Debug, Args)]
pub struct Options {
    /// Name of the benchmark.
    benchmark: Benchmark,
    /// Kubeconfig of a cluster with the CRDs.
    #[arg(long)]
    kubeconfig: PathBuf,
    /// Path of a release build of the operator.
    #[arg(long)]
    operator: PathBuf,
    /// Path of the operator image as an OCI archive, to measure its size.
    #[arg(long)]
    image: Option<PathBuf>,
    /// Number of active runs in `scale` and `recovery`.
    #[arg(long, default_value_t = 10_000)]
    runs: usize,
    /// Number of cycles in `growth`.
    #[arg(long, default_value_t = 10_000)]
    cycles: u64,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Benchmark {
    /// Compare pod steps with pods that are created directly.
    StepLatency,
    /// Compare the rate of steps without pods with the rate of status patches.
    Throughput,
    /// Measure memory, idle CPU time and reaction times with many active runs.
    Scale,
    /// Compare the cost of early and late cycles in a long run.
    Growth,
    /// Count API requests per step and cycle.
    Requests,
    /// Measure a restart of the operator with many active runs.
    Recovery,
    /// Measure the time to the first reconcile, and the sizes of the binary and the image.
    Start,
}

#[tokio::main]
async fn main() -> ExitCode {
    // rustls needs a default provider if several are linked.
    soak_tls::install_provider();
    let results = match Arguments::parse() {
        Arguments { offline: Some(OfflineBenchmark::Analysis { cycles }), .. } => analysis::measure(cycles),
        Arguments { offline: Some(OfflineBenchmark::Verdicts { data }), .. } => verdicts::measure(data.as_deref()),
        Arguments { offline: Some(OfflineBenchmark::Search), .. } => search::measure(),
        Arguments { offline: Some(OfflineBenchmark::Load(options)), .. } => load::measure(&options),
        Arguments { offline: Some(OfflineBenchmark::Fidelity(options)), .. } => load::fidelity::measure(&options),
        Arguments { offline: Some(OfflineBenchmark::Report { chromium, directory }), .. } => {
            report::measure(&chromium, &directory)
        }
        Arguments { options: Some(options), .. } => run(options).await,
        Arguments { offline: None, options: None } => {
            Arguments::command().error(ErrorKind::MissingRequiredArgument, "a benchmark is required").exit()
        }
    };
    match results {
        Ok(results) => {
            println!("{}", results.into_line());
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn run(options: Options) -> Result<Results> {
    let cluster = Cluster::connect(&options.kubeconfig).await?;
    let result = match options.benchmark {
        Benchmark::StepLatency => step_latency::measure(&cluster, &options).await,
        Benchmark::Throughput => throughput::measure(&cluster, &options).await,
        Benchmark::Scale => scale::measure(&cluster, &options).await,
        Benchmark::Growth => growth::measure(&cluster, &options).await,
        Benchmark::Requests => requests::measure(&cluster, &options).await,
        Benchmark::Recovery => recovery::measure(&cluster, &options).await,
        Benchmark::Start => start::measure(&cluster, &options).await,
    };
    // Clean up even after an error, so that the next benchmark starts with an idle cluster. The results remain valid if this fails.
    if let Err(error) = cluster.clean_up().await {
        eprintln!("  failed to delete the namespaces of the benchmark: {error:#}");
    }
    result
}
