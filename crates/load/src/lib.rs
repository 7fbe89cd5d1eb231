//! Program that runs in the worker pods of a load. It is part of the operator's binary, and uses no Kubernetes API.
//!
//! A worker reads its [`Config`], runs one generator, and prints a [`Tick`](soak_analysis::load::Tick) each second. The generators are the
//! built-in one in `built_in`, and k6 and Locust in `script`. All of them report to the same `Recorder`, so their results have one format.
//! Everything runs on one thread.
//!
//! This crate may use `soak-load-config` and `soak-analysis`, but no client of a cluster.

mod built_in;
mod cpu;
mod recorder;
mod script;
mod stop;

use std::{fs, io::Write, path::Path, process::ExitCode};

use tokio::runtime::{Builder, LocalOptions};

use recorder::Recorder;
use script::environment;
use soak_analysis::load::{End, Tick};
use soak_load_config::{Config, Dose, Generator};
use stop::Stop;

pub use built_in::clients::Delivery;

/// Runs a worker with the configuration in a file. The exit code is 0 unless the load can't be sent.
pub fn main(config: &Path) -> ExitCode {
    let read = || -> Result<Config, Box<dyn std::error::Error>> { Ok(serde_json::from_slice(&fs::read(config)?)?) };
    let print = |tick: &Tick| {
        let line = format!("{}{}\n", Tick::PREFIX, serde_json::to_string(tick).unwrap_or_default());
        // The container runtime reads this pipe as long as the container runs.
        let _ = std::io::stdout().write_all(line.as_bytes());
    };
    let end = match read() {
        Ok(config) => run(&config, print),
        Err(error) => End::Failed(format!("failed to read {}: {error}", config.display())),
    };
    if let End::Failed(message) = end {
        eprintln!("{message}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Sends a load until it ends, and passes each tick to `report`.
pub fn run(config: &Config, report: impl Fn(&Tick) + 'static) -> End {
    let runtime = match Builder::new_current_thread().enable_all().build_local(LocalOptions::default()) {
        Ok(runtime) => runtime,
        Err(error) => return End::Failed(format!("failed to start the runtime: {error}")),
    };
    let end = runtime.block_on(async {
        let recorder = Recorder::new(&config.names, report);
        let generate = async {
            let stop = Stop::new(config)?;
            if let Some(script) = config.generator.script() {
                if config.can_change_user
                    && let Some(owner) = environment::find_owner(script)
                {
                    recorder.update(|tick| tick.needs_user = Some(owner));
                    return Ok(End::Stopped);
                }
                environment::prepare(script, config.directory.as_deref())?;
            }
            match &config.generator {
                Generator::BuiltIn(load) => built_in::run(config, load, &recorder, stop).await,
                Generator::K6(k6) => {
                    script::run(config, script::K6::new(config, k6, &recorder).await?, &recorder, stop).await
                }
                Generator::Locust(locust) => {
                    script::run(config, script::Locust::new(config, locust)?, &recorder, stop).await
                }
            }
        };
        let end = tokio::select! {
            result = generate => result.unwrap_or_else(End::Failed),
            never = recorder.report_each_second() => match never {},
        };
        recorder.finish(end)
    });
    // A lookup of a host name can't be canceled, and must not delay the exit.
    runtime.shutdown_background();
    end
}

/// Sends the dose of a `clients` fault.
///
/// # Errors
///
/// Returns an error if its requests or credentials are invalid.
pub fn send_dose(dose: &Dose) -> Result<Delivery, String> {
    let runtime = Builder::new_current_thread().enable_all().build_local(LocalOptions::default());
    let runtime = runtime.map_err(|error| format!("failed to start the runtime: {error}"))?;
    let delivery = runtime.block_on(built_in::clients::send(dose));
    runtime.shutdown_background();
    delivery
}

/// Copies this program into a volume, so that it can run in the image of k6 or Locust.
pub fn install(path: &Path) -> ExitCode {
    match std::env::current_exe().and_then(|program| fs::copy(program, path)) {
        Ok(_) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("failed to copy the worker to {}: {error}", path.display());
            ExitCode::FAILURE
        }
    }
}
