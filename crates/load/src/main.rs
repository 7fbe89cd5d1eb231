//! The worker as a program of its own, for benchmarks. Pods run it as `soak-operator load`.

use std::{env, path::PathBuf, process::ExitCode};

fn main() -> ExitCode {
    let Some(config) = env::args_os().nth(1).map(PathBuf::from) else {
        eprintln!("usage: soak-load CONFIG");
        return ExitCode::from(2);
    };
    soak_load::main(&config)
}
