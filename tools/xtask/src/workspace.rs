//! Paths in the checkout, and builds of workspace programs.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};

/// Returns the root of the checkout.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap_or(Path::new("."))
}

/// Returns cargo's target directory.
pub fn target() -> PathBuf {
    env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from)
}

/// Runs a program of the toolchain in the checkout.
pub fn run(program: &str, arguments: &[&str], environment: &[(&str, &str)]) -> Result<()> {
    let status =
        command(program, arguments, environment).status().with_context(|| format!("failed to start {program}"))?;
    if !status.success() {
        bail!("{program} {} failed with {status}", arguments.join(" "));
    }
    Ok(())
}

/// Returns the command that runs a program of the toolchain in the checkout.
pub fn command(program: &str, arguments: &[&str], environment: &[(&str, &str)]) -> Command {
    let mut command = Command::new(program);
    command.args(arguments).envs(environment.iter().copied()).current_dir(root());
    // Variables of the cargo process that runs this program would cause unnecessary builds.
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(name);
        }
    }
    command
}

/// Builds a program of the workspace for development and returns its path.
pub fn binary(name: &str) -> Result<PathBuf> {
    run("cargo", &[&build_arguments(name)[..], &["--quiet"]].concat(), &[])?;
    Ok(target().join("debug").join(name))
}

/// Returns the command that builds the same as [`binary`], and prints each crate.
pub fn build_with_progress(name: &str) -> Command {
    command("cargo", &build_arguments(name), &[])
}

/// `cargo test --workspace` selects all packages and a test. Any other selection gives dependencies other features, and cargo would build
/// all of them again.
const fn build_arguments(name: &str) -> [&str; 6] {
    ["build", "--workspace", "--bin", name, "--test", "offline"]
}

/// Builds the files of the released image as the `Dockerfile` does, and returns their directory.
pub fn released_files() -> Result<PathBuf> {
    let (architecture, directory) = (crate::images::image::ARCHITECTURE, target().join("image-files"));
    run("bash", &["release/image-files.sh", architecture, &directory.to_string_lossy()], &[])?;
    Ok(directory)
}

/// Builds the static operator of the released image, and returns its path.
pub fn released_operator() -> Result<PathBuf> {
    Ok(released_files()?.join("soak-operator"))
}

/// Reads a file of the checkout.
pub fn read(path: &str) -> Result<String> {
    fs::read_to_string(root().join(path)).with_context(|| format!("failed to read {path}"))
}
