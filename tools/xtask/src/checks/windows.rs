//! `cargo xtask test windows`: compiles the plugin for the target of its release for Windows. Linking would need Microsoft's SDK.

use anyhow::Result;

use crate::{tools, workspace};

const TARGET: &str = "x86_64-pc-windows-msvc";
/// Compiler for the C files of dependencies.
const MINGW: &str = "/usr/bin/x86_64-w64-mingw32-gcc";
/// Build scripts would call any other archiver with the options of Microsoft's.
const ARCHIVER: &str = "/usr/bin/llvm-ar";

/// Returns an error if the plugin or one of its dependencies doesn't compile.
pub fn run() -> Result<()> {
    tools::install(&[(MINGW, "gcc-mingw-w64-x86-64-win32"), (ARCHIVER, "llvm")])?;
    let sysroot = format!("--sysroot={}", tools::rust_standard_library(TARGET)?.display());
    let environment = [("CARGO_ENCODED_RUSTFLAGS", sysroot.as_str()), ("TARGET_CC", MINGW), ("TARGET_AR", ARCHIVER)];
    workspace::run("cargo", &["check", "--locked", "--package=kubectl-soak", "--target", TARGET], &environment)
}
