//! Adapter for Locust. A second locustfile prints each request. Each worker runs its own Locust, so no connections between pods are needed.

use std::{fs, time::Duration};

use tokio::process::Command;

use super::{
    Tool,
    names::{SCRIPT, request_name},
};
use crate::{
    config::{self, Config},
    recorder::{Failure, Recorder},
};
use soak_analysis::load::cause;

const PLUGIN: &str = include_str!("soak_plugin.py");

/// Parts of the names and messages of Python's exceptions, with their causes. The first match applies.
const CAUSES: [(&str, &str); 11] = [
    ("Timeout", cause::TIMEOUT),
    ("timed out", cause::TIMEOUT),
    ("refused", cause::CONNECTION_REFUSED),
    ("No route to host", cause::CONNECTION_REFUSED),
    ("gaierror", cause::DNS),
    ("resolve", cause::DNS),
    ("SSL", cause::TLS),
    ("Disconnected", cause::CONNECTION_CLOSED),
    ("ConnectionReset", cause::CONNECTION_CLOSED),
    ("ConnectionClosed", cause::CONNECTION_CLOSED),
    ("CatchResponseError", cause::UNEXPECTED_RESPONSE),
];

pub(crate) struct Locust {
    program: String,
    arguments: Vec<String>,
}

impl Locust {
    pub fn new(config: &Config, locust: &config::Locust) -> Result<Self, String> {
        let config::Locust { script, users, spawn_rate, host, directory } = locust;
        let plugin = directory.join("soak_plugin.py");
        fs::write(&plugin, PLUGIN).map_err(|error| format!("failed to write {}: {error}", plugin.display()))?;
        let mut arguments = vec![
            format!("--locustfile={},{}", plugin.display(), script.path),
            format!("--users={}", config.part_of(*users)),
            format!("--spawn-rate={}", f64::from(*spawn_rate) / f64::from(config.workers)),
        ];
        // Failed requests must not look like a failed script, and running tasks must finish, so that each request is counted.
        let fixed = ["--headless", "--only-summary", "--exit-code-on-error=0", "--stop-timeout=10"];
        arguments.extend(fixed.map(String::from));
        arguments.extend(host.iter().map(|host| format!("--host={host}")).chain(script.args.iter().cloned()));
        Ok(Self { program: script.program.clone(), arguments })
    }
}

impl Tool for Locust {
    const NAME: &str = "locust";

    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments);
        command
    }

    fn read_sample(&self, line: &[u8], recorder: &Recorder) {
        recorder.start();
        let Ok((name, milliseconds, status, error)) =
            serde_json::from_slice::<(Option<String>, f64, u16, Option<String>)>(line)
        else {
            return;
        };
        let failure = error.map(|error| {
            let cause = match CAUSES.iter().find(|(text, _)| error.contains(text)) {
                _ if name.is_none() => cause::EXCEPTION.into(),
                _ if status >= 400 => cause::status(status),
                found => found.map_or(cause::OTHER, |(_, cause)| cause).into(),
            };
            Failure { cause, message: error }
        });
        let latency = Duration::try_from_secs_f64(milliseconds / 1e3).unwrap_or_default();
        recorder.update(|tick| tick.started += 1);
        recorder.record(&request_name(name.as_deref().unwrap_or(SCRIPT)), latency, failure.as_ref());
    }

    /// Returns each line that is not a notice or a row of the summary, because Python prints the cause of an exit last.
    fn read_error(&self, line: &str, _recorder: &Recorder) -> Option<String> {
        let is_noise =
            line.is_empty() || line.contains("/INFO/") || line.contains('|') || line.starts_with("Aggregated");
        (!is_noise).then(|| line.to_owned())
    }
}
