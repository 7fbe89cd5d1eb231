//! Finds changes of the engine that its tests don't notice, with cargo-mutants.

use std::{fs, time::Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;

use crate::{tools, workspace};

/// Version of cargo-mutants. Another version can try other changes.
const VERSION: &str = "27.1.0";

/// Options of `cargo xtask mutants`.
#[derive(clap::Args)]
pub struct Options {
    /// Part of the changes to try, as k/n with k from 0.
    #[arg(long, default_value = "0/1")]
    shard: String,
    /// Part of the path of the files to change, such as `injection/conditions`.
    #[arg(long, default_value = "")]
    file: String,
    /// Number of changes that are tried concurrently.
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Has no effect, because no results of earlier calls are used.
    #[arg(long, hide = true)]
    fresh: bool,
    /// Minimum percentage of the changes that the tests must notice.
    #[arg(long, default_value_t = 90.0)]
    least: f64,
}

/// Tries the changes and prints the figures. `target/mutants/missed.txt` lists the changes that no test notices.
///
/// # Errors
///
/// Returns an error if the tests fail without a change, or if they notice too few changes.
pub fn run(Options { shard, file, jobs, fresh: _, least }: &Options) -> Result<()> {
    let (start, directory) = (Instant::now(), workspace::target().join("mutants"));
    let root = tools::cache().join(format!("bin/cargo-mutants-{VERSION}")).display().to_string();
    workspace::run(
        "cargo",
        &["install", "--quiet", "--locked", "--root", &root, &format!("cargo-mutants@{VERSION}")],
        &[],
    )?;
    fs::create_dir_all(&directory)?;
    let [files, directories] = ["", "/**"].map(|rest| format!("--file=**/*{file}*{rest}"));
    let arguments =
        ["mutants", "--package=soak-engine", "--sharding=round-robin", "--shard", shard, &files, &directories];
    let mut command = workspace::command(&format!("{root}/bin/cargo-mutants"), &arguments, &[]);
    let status = command.arg(format!("--jobs={jobs}")).arg("--output").arg(&directory).status();
    let status = status.context("failed to start cargo-mutants")?;
    // The codes 2 and 3 stand for missed changes and for timeouts.
    ensure!(matches!(status.code(), Some(0 | 2 | 3)), "cargo-mutants failed with {status}");

    let list = |name: &str| fs::read_to_string(directory.join(format!("mutants.out/{name}.txt"))).unwrap_or_default();
    fs::write(directory.join("missed.txt"), list("missed"))?;
    let [caught, timeout, missed, unviable] =
        ["caught", "timeout", "missed", "unviable"].map(|name| list(name).lines().map(|_| 1).sum::<u32>());
    let tested = caught + timeout + missed;
    ensure!(tested > 0, "no change was tested; --file must be a part of a path below crates/engine/src");
    let percent = (1e3 * f64::from(caught + timeout) / f64::from(tested)).round() / 10.0;
    let figures = json!({
        "caught": caught, "timeout": timeout, "missed": missed, "unviable": unviable, "caughtPercent": percent,
        "judgedBy": {"alone": tested, "compiler": unviable}, "seconds": start.elapsed().as_secs(),
    });
    println!("{figures}");
    ensure!(percent >= *least, "the tests noticed {percent} % of the changes, but must notice {least} %");
    Ok(())
}
