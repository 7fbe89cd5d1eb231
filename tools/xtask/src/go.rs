//! Calls of the Go toolchain. Go compiles a package again for other options, so there are only two sets, which share the standard library.

use std::{path::Path, process::Command, thread, time::Duration};

use anyhow::{Context, Result, bail};

/// Maximum number of attempts to download modules.
const DOWNLOAD_ATTEMPTS: u32 = 4;

/// Choice between a short build and a fast program.
#[derive(Clone, Copy)]
pub enum Prefer {
    /// Inlines only in the standard library.
    FastBuild,
    /// Inlines in all packages.
    FastProgram,
}

/// Runs `go build`, `go test` or `go vet` in a directory, and returns its output.
pub fn compile(verb: &str, directory: &Path, prefer: Prefer, arguments: &[&str]) -> Result<String> {
    let flags = match prefer {
        Prefer::FastBuild => "-gcflags=all=-dwarf=false -l",
        Prefer::FastProgram => "-gcflags=all=-dwarf=false",
    };
    // The last pattern that matches a package applies.
    let options = [verb, "-trimpath", "-buildvcs=false", "-mod=readonly", flags, "-gcflags=std=-dwarf=false"];
    run(directory, &[&options, arguments].concat())
}

/// Downloads the modules that the module in a directory requires.
pub fn download(directory: &Path) -> Result<()> {
    for attempt in 1..DOWNLOAD_ATTEMPTS {
        let Err(error) = run(directory, &["mod", "download"]) else { return Ok(()) };
        eprintln!("  download failed, retrying: {}", error.to_string().lines().last().unwrap_or_default());
        thread::sleep(Duration::from_secs(u64::from(attempt) * 3));
    }
    run(directory, &["mod", "download"]).map(drop)
}

/// Runs `go` in a directory, and returns its output.
pub fn run(directory: &Path, arguments: &[&str]) -> Result<String> {
    let output = Command::new("go")
        .args(arguments)
        .current_dir(directory)
        .env("CGO_ENABLED", "0")
        .env("GOFLAGS", "")
        // The compiler is faster with fewer garbage collections.
        .env("GOGC", "400")
        .output()
        .context("failed to start go; install Go 1.27")?;
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    if !output.status.success() {
        bail!("go {} failed in {}:\n{stdout}{stderr}", arguments.join(" "), directory.display());
    }
    Ok(stdout.into_owned())
}
