//! Options of a k6 script, as k6 resolves them from the script, its configuration file, the environment and the arguments.
//!
//! `k6 archive` takes the same inputs as `k6 run`, and also refuses the same thresholds.

use std::{collections::BTreeMap, io::Read};

use serde::Deserialize;

use soak_analysis::load::{MAX_THRESHOLDS, Threshold, Tick};

/// Counters of k6 itself.
const COUNTERS: [&str; 11] = [
    "data_received",
    "data_sent",
    "dropped_iterations",
    "iterations",
    "http_reqs",
    "ws_sessions",
    "ws_msgs_received",
    "ws_msgs_sent",
    "grpc_streams",
    "grpc_streams_msgs_received",
    "grpc_streams_msgs_sent",
];
/// Rates of k6 itself.
const RATES: [&str; 3] = ["checks", "http_req_failed", "browser_http_req_failed"];

/// Parts of the archive of a script.
#[derive(Default)]
pub(super) struct Archive {
    pub options: Options,
    /// Whether the script or a local module has `__VU`.
    pub reads_vu_number: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Options {
    thresholds: Option<BTreeMap<String, Option<Vec<Condition>>>>,
    pub system_tags: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Metadata {
    options: Options,
}

#[derive(Deserialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
enum Condition {
    Short(String),
    Long { threshold: String, abort_on_fail: bool, delay_abort_eval: Option<String> },
}

impl Archive {
    pub fn read(bytes: &[u8]) -> std::io::Result<Self> {
        let mut archive = Self::default();
        for entry in tar::Archive::new(bytes).entries()? {
            let mut entry = entry?;
            let path = entry.path()?.into_owned();
            let is_module = path.starts_with("file") && path.extension().is_some_and(|it| it == "js" || it == "ts");
            if path.as_os_str() == "metadata.json" {
                archive.options = serde_json::from_reader::<_, Metadata>(entry)?.options;
            } else if path.as_os_str() == "data" || is_module {
                let mut code = Vec::new();
                entry.read_to_end(&mut code)?;
                archive.reads_vu_number |= memchr::memmem::find(&code, b"__VU").is_some();
            }
        }
        Ok(archive)
    }
}

impl Options {
    /// Returns the thresholds without samples.
    pub fn thresholds(&self, ignored: &[String]) -> Result<BTreeMap<String, Threshold>, String> {
        let all = self.thresholds.iter().flatten().filter(|(metric, _)| !ignored.contains(metric));
        let all = all.map(|(metric, conditions)| (metric.clone(), threshold(metric, conditions.iter().flatten())));
        let tick = Tick { thresholds: all.filter(|(_, it)| !it.conditions.is_empty()).collect(), ..Tick::default() };
        if tick.is_valid() {
            return Ok(tick.thresholds);
        }
        Err(format!(
            "the script must have at most {MAX_THRESHOLDS} threshold conditions, whose metrics have at most {} bytes; list others in k6.ignoredThresholds",
            Tick::MAX_NAME_BYTES
        ))
    }
}

fn threshold<'a>(metric: &str, conditions: impl Iterator<Item = &'a Condition>) -> Threshold {
    let name = metric.split('{').next().unwrap_or_default().trim();
    let is_counter = (COUNTERS.contains(&name) || RATES.contains(&name)).then(|| COUNTERS.contains(&name));
    let mut result = Threshold { is_counter, ..Threshold::default() };
    for condition in conditions {
        let (Condition::Short(text) | Condition::Long { threshold: text, .. }) = condition;
        result.conditions.push(text.clone());
        if let Condition::Long { abort_on_fail: true, delay_abort_eval, .. } = condition {
            result.abort_after.insert(text.clone(), delay_abort_eval.as_deref().map_or(0, milliseconds));
        }
    }
    result
}

/// Returns the length of a duration that Go has printed, such as `1m10.5s`.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the result is a number of milliseconds")]
fn milliseconds(duration: &str) -> u64 {
    let is_numeric = |it: char| it.is_ascii_digit() || it == '.';
    let numbers = duration.split(|it| !is_numeric(it)).filter_map(|number| number.parse::<f64>().ok());
    let factors = duration.split(is_numeric).filter(|unit| !unit.is_empty()).map(|unit| match unit {
        "h" => 3_600_000.0,
        "m" => 60_000.0,
        "s" => 1_000.0,
        "ms" => 1.0,
        _ => 0.0,
    });
    numbers.zip(factors).map(|(number, factor)| number * factor).sum::<f64>() as u64
}

/// Arguments of the user.
pub(super) struct Arguments {
    /// Those that `k6 archive` knows.
    pub common: Vec<String>,
    /// Values of `--out`.
    pub outputs: Vec<String>,
}

impl Arguments {
    /// Separates the outputs. Drops `--system-tags`, unless `keeps_tags`, and the flags without an effect in a worker.
    pub fn split(arguments: &[String], keeps_tags: bool) -> Self {
        let (mut common, mut outputs, mut rest) = (Vec::new(), Vec::new(), arguments.iter());
        while let Some(argument) = rest.next() {
            let (flag, value) = match argument.strip_prefix("-o").filter(|value| !value.is_empty()) {
                Some(value) => ("-o", Some(value.trim_start_matches('='))),
                None => argument.split_once('=').map_or((&**argument, None), |(flag, value)| (flag, Some(value))),
            };
            let mut value = || value.or_else(|| rest.next().map(String::as_str)).map(str::to_owned);
            match flag {
                "-o" | "--out" => outputs.extend(value()),
                "--system-tags" if !keeps_tags => drop(value()),
                "-l" | "--linger" | "--no-usage-report" => {}
                _ => common.push(argument.clone()),
            }
        }
        Self { common, outputs }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outputs_are_separated_in_each_spelling() {
        let all = "-o a --out b --out=c=1 -od -o=e -e X=1 --system-tags url --no-usage-report -u 2";
        let Arguments { common, outputs } =
            Arguments::split(&all.split(' ').map(String::from).collect::<Vec<_>>(), false);
        assert_eq!((common.join(" "), outputs.join(" ")), ("-e X=1 -u 2".into(), "a b c=1 d e".into()));
    }

    #[test]
    fn delays_are_read_as_go_prints_them() {
        assert_eq!(["0s", "250ms", "1m10.5s", "2h0m0s"].map(milliseconds), [0, 250, 70_500, 7_200_000]);
    }
}
