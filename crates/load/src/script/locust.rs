//! Adapter for Locust. A second locustfile prints each request. Each worker runs its own Locust, so no connections between pods are needed.

use std::{borrow::Cow, env, fs, time::Duration};

use serde::{Deserialize, Serialize};
use tokio::process::Command;

use super::{LogLine, Samples, Tool, names::request_name};
use crate::{recorder::Failure, stop::elapsed_before};
use soak_analysis::load::{Warning, cause, with_method};
use soak_load_config as config;
use soak_load_config::Config;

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
    settings: Settings,
}

/// Settings of the plugin.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Settings {
    worker: u32,
    workers: u32,
    /// This worker's part of the users, for a shape that isn't shared.
    own_users: u32,
    shares_shape: bool,
    is_judged: bool,
    /// Time for which the load had run before this worker started.
    elapsed_seconds: f64,
}

/// Line that the plugin prints.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
enum Message {
    Started {
        has_shape: bool,
    },
    Request {
        method: String,
        name: String,
        milliseconds: f64,
        status: u16,
        error: Option<String>,
    },
    Exception(String),
    /// No user runs a task.
    Idle,
}

impl Locust {
    pub fn new(config: &Config, locust: &config::Locust) -> Result<Self, String> {
        let config::Locust { script, users, spawn_rate, host, shares_shape } = locust;
        let plugin = config.directory.clone().unwrap_or_else(env::temp_dir).join("soak_plugin.py");
        fs::write(&plugin, PLUGIN).map_err(|error| format!("failed to write {}: {error}", plugin.display()))?;
        let mut arguments = vec![
            format!("--locustfile={},{}", plugin.display(), script.path),
            format!("--users={users}"),
            format!("--spawn-rate={spawn_rate}"),
        ];
        // Running tasks must finish, so that each request is counted.
        arguments.extend(["--headless", "--only-summary", "--stop-timeout=10"].map(String::from));
        arguments.extend(config.is_judged.then(|| "--exit-code-on-error=0".into()));
        arguments.extend(host.iter().map(|host| format!("--host={host}")).chain(script.args.iter().cloned()));
        let settings = Settings {
            worker: config.worker,
            workers: config.workers,
            own_users: config.part_of(*users),
            shares_shape: *shares_shape,
            is_judged: config.is_judged,
            elapsed_seconds: if config.repeats { 0.0 } else { elapsed_before(config).as_secs_f64() },
        };
        Ok(Self { program: script.program.clone(), arguments, settings })
    }
}

fn name_with_method<'a>(method: &str, name: &'a str) -> Cow<'a, str> {
    let name = request_name(name);
    with_method(method, &name).map_or(name, Cow::Owned)
}

impl Tool for Locust {
    const NAME: &str = "locust";
    const STOPPED_CODE: Option<i32> = None;

    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments);
        command.env("SOAK_LOCUST_SETTINGS", serde_json::to_string(&self.settings).unwrap_or_default());
        command
    }

    fn read_sample(&self, line: &[u8], samples: &Samples<'_>) {
        let Ok(message) = serde_json::from_slice(line) else { return };
        let count = || samples.recorder.update(|tick| tick.started += 1);
        match message {
            Message::Started { has_shape } if has_shape && self.settings.workers > 1 && !self.settings.shares_shape => {
                samples.recorder.warn(Warning::MultipliedShape);
            }
            Message::Started { .. } => {}
            Message::Idle => samples.idle(),
            Message::Exception(message) => {
                count();
                samples.exception(&message);
            }
            Message::Request { method, name, milliseconds, status, error } => {
                let failure = error.map(|error| {
                    let cause = match CAUSES.iter().find(|(text, _)| error.contains(text)) {
                        _ if status >= 400 => cause::status(status),
                        found => found.map_or(cause::OTHER, |(_, cause)| cause).into(),
                    };
                    Failure { cause, message: error }
                });
                count();
                let latency = Duration::try_from_secs_f64(milliseconds / 1e3).unwrap_or_default();
                samples.request(&name_with_method(&method, &name), latency, failure.as_ref());
            }
        }
    }

    /// Python prints the cause of an exit last, so each line is a detail unless it is a notice or a row of the summary.
    fn read_log(&self, line: &str) -> LogLine {
        let is_figure =
            |word: &str| word.trim_end_matches('%').parse::<f64>().is_ok() || ["N/A", "#", "reqs"].contains(&word);
        let is_row = line.split_whitespace().rev().take(5).all(is_figure) || line.contains('|');
        let is_noise =
            is_row || ["/INFO/", "/WARNING/", "Response time percentiles"].iter().any(|part| line.contains(part));
        match ["/ERROR/", "/CRITICAL/"].iter().find_map(|level| line.split_once(level)?.1.split_once(": ")) {
            Some((_logger, message)) => LogLine::Error(message.trim_end_matches(':').to_owned()),
            None if is_noise => LogLine::Plain,
            None => LogLine::Detail(line.split_whitespace().collect::<Vec<_>>().join(" ")),
        }
    }

    fn hint(&self, samples: &Samples<'_>) -> &'static str {
        let applies = !self.settings.is_judged && samples.recorder.has_failures();
        if applies { "; without a check that reads the load, one failed request fails Locust" } else { "" }
    }
}
