//! Adapter for k6. It reads each sample from k6's JSON output, and collects those that the script's thresholds need.

use std::{borrow::Cow, collections::BTreeMap, time::Duration};

use serde::Deserialize;
use serde_json::Value;
use tokio::process::Command;

use super::{
    Tool, describe_failure, failed_to_start,
    names::{SCRIPT, request_name},
};
use crate::{
    config::{self, Config, Script},
    recorder::{Failure, Recorder},
};
use soak_analysis::load::{MAX_THRESHOLDS, Threshold, Tick, cause};

/// Metrics that have one sample for each request or connection, with its duration.
const REQUEST_METRICS: [&str; 3] = ["http_req_duration", "grpc_req_duration", "ws_connecting"];

/// Metric with a threshold, such as `http_req_duration{name:home}`.
struct Selector {
    text: String,
    metric: String,
    tags: Vec<(String, String)>,
}

impl Selector {
    fn parse(text: &str) -> Self {
        let (metric, tags) = text.split_once('{').unwrap_or((text, ""));
        let clean = |part: &str| part.trim().trim_matches(['"', '\'']).to_owned();
        let tags = tags.strip_suffix('}').unwrap_or(tags).split(',').filter_map(|tag| tag.split_once(':'));
        let tags = tags.map(|(name, value)| (clean(name), clean(value))).collect();
        Self { text: text.to_owned(), metric: metric.trim().to_owned(), tags }
    }
}

/// Line of the output. It declares a metric, or has one sample.
#[derive(Deserialize)]
struct Line<'a> {
    #[serde(borrow)]
    metric: Cow<'a, str>,
    #[serde(borrow)]
    data: Data<'a>,
}

#[derive(Deserialize)]
struct Data<'a> {
    #[serde(rename = "type")]
    kind: Option<String>,
    value: Option<f64>,
    #[serde(borrow)]
    tags: Option<BTreeMap<Text<'a>, Text<'a>>>,
}

/// String that is only copied if it contains escapes.
#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

impl std::borrow::Borrow<str> for Text<'_> {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl Data<'_> {
    fn tag(&self, name: &str) -> Option<&str> {
        Some(&self.tags.as_ref()?.get(name)?.0)
    }
}

pub(crate) struct K6 {
    script: Script,
    /// Arguments of `k6 run` before those of the user.
    arguments: Vec<String>,
    selectors: Vec<Selector>,
}

impl K6 {
    /// Asks k6 for its version and for the thresholds of the script. This also finds syntax errors.
    pub async fn new(config: &Config, k6: &config::K6, recorder: &Recorder) -> Result<Self, String> {
        let mut this = Self { script: k6.script.clone(), arguments: Vec::new(), selectors: Vec::new() };
        // The summary and the thresholds of k6 keep each sample in memory.
        let is_old = ["k6 v0.", "k6 v1."].iter().any({
            let version = this.output(&["version"], recorder).await?;
            move |prefix| version.starts_with(prefix)
        });
        let summary = if is_old { "--no-summary" } else { "--summary-mode=disabled" };
        this.arguments = ["run", "--quiet", "--no-thresholds", summary, "--out=json=-"].map(String::from).into();
        if config.workers > 1 {
            let point = |index: u32| format!("{index}/{}", config.workers);
            let sequence: Vec<String> = (0..=config.workers).map(point).collect();
            this.arguments.push(format!("--execution-segment={}:{}", point(config.worker), point(config.worker + 1)));
            this.arguments.push(format!("--execution-segment-sequence={}", sequence.join(",")));
        }
        let inspect =
            [&["inspect", "--include-system-env-vars"], &variable_arguments(&k6.script.args)[..], &[&k6.script.path]];
        let options = this.output(&inspect.concat(), recorder).await?;
        let thresholds = read_thresholds(&options, &k6.ignored_thresholds)?;
        this.selectors = thresholds.keys().map(|text| Selector::parse(text)).collect();
        recorder.update(|tick| tick.thresholds = thresholds);
        Ok(this)
    }

    fn program(&self) -> Command {
        let mut command = Command::new(&self.script.program);
        command.env("K6_NO_USAGE_REPORT", "true").env("K6_LOG_FORMAT", "json");
        command
    }

    async fn output(&self, arguments: &[&str], recorder: &Recorder) -> Result<String, String> {
        let output =
            self.program().args(arguments).output().await.map_err(|error| failed_to_start(Self::NAME, &error))?;
        let error =
            String::from_utf8_lossy(&output.stderr).lines().rev().find_map(|line| self.read_error(line, recorder));
        match describe_failure(Self::NAME, Ok(output.status), error) {
            Some(message) => Err(message),
            None => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        }
    }

    fn needs(&self, metric: &[u8]) -> bool {
        let mut all = REQUEST_METRICS.into_iter().chain(["iterations", "dropped_iterations"]);
        all.any(|it| it.as_bytes() == metric) || self.selectors.iter().any(|it| it.metric.as_bytes() == metric)
    }
}

impl Tool for K6 {
    const NAME: &str = "k6";

    fn command(&self) -> Command {
        let mut command = self.program();
        command.args(&self.arguments).args(&self.script.args).arg(&self.script.path);
        command
    }

    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the value is a number of iterations")]
    fn read_sample(&self, line: &[u8], recorder: &Recorder) {
        recorder.start();
        // Eight of the nine samples of a request are not needed, and parsing them would cost more than the request.
        let metric = line.strip_prefix(br#"{"metric":""#).and_then(|rest| rest.split(|byte| *byte == b'"').next());
        if metric.is_some_and(|metric| !self.needs(metric)) {
            return;
        }
        let Ok(Line { metric, data }) = serde_json::from_slice(line) else { return };
        let failure = find_failure(&metric, &data);
        recorder.update(|tick| {
            for selector in self.selectors.iter().filter(|selector| selector.metric == metric) {
                let Some(threshold) = tick.thresholds.get_mut(&selector.text) else { continue };
                threshold.is_counter |= data.kind.as_deref() == Some("counter");
                let is_selected = selector.tags.iter().all(|(name, value)| data.tag(name) == Some(value));
                data.value
                    .filter(|_| is_selected)
                    .into_iter()
                    .for_each(|value| threshold.record(value, failure.is_some()));
            }
        });
        match (&*metric, data.value) {
            ("iterations", Some(count)) => recorder.update(|tick| tick.started += count as u64),
            ("dropped_iterations", Some(count)) => recorder.update(|tick| tick.dropped += count as u64),
            (metric, Some(milliseconds)) if REQUEST_METRICS.contains(&metric) => {
                let name = request_name(data.tag("name").or(data.tag("url")).unwrap_or(metric));
                let latency = Duration::try_from_secs_f64(milliseconds / 1e3).unwrap_or_default();
                recorder.record(&name, latency, failure.as_ref());
            }
            _ => {}
        }
    }

    fn read_error(&self, line: &str, recorder: &Recorder) -> Option<String> {
        let entry: Value = serde_json::from_str(line).ok().filter(|entry: &Value| entry["level"] == "error")?;
        let lines: Vec<&str> = entry["msg"].as_str()?.lines().map(str::trim).take(2).collect();
        let message = lines.join(" ");
        if entry["source"] == "stacktrace" && entry["scenario"].is_string() {
            recorder.record(SCRIPT, Duration::ZERO, Some(&Failure::new(cause::EXCEPTION, &message)));
        }
        // The script itself can log errors, which don't explain why k6 exits.
        (entry["source"] != "console").then_some(message)
    }
}

/// Returns the failure of the request whose duration a sample has.
fn find_failure(metric: &str, data: &Data<'_>) -> Option<Failure> {
    let status = data.tag("status")?;
    let cause = match (metric, data.tag("error_code").and_then(|code| code.parse().ok())) {
        ("grpc_req_duration", _) if status != "0" => format!("GRPC{}", status.parse::<u8>().ok()?),
        ("ws_connecting", _) if status != "101" => cause::status(status.parse().ok()?),
        ("http_req_duration", _) if data.tag("expected_response") != Some("false") => return None,
        ("http_req_duration", Some(1_050 | 1_211)) => cause::TIMEOUT.into(),
        ("http_req_duration", Some(1_100..=1_199)) => cause::DNS.into(),
        ("http_req_duration", Some(1_212)) => cause::CONNECTION_REFUSED.into(),
        ("http_req_duration", Some(1_201 | 1_220)) => cause::CONNECTION_CLOSED.into(),
        ("http_req_duration", Some(1_300..=1_399)) => cause::TLS.into(),
        ("http_req_duration", _) => status.parse().ok().filter(|it| *it > 0).map_or(cause::OTHER.into(), cause::status),
        _ => return None,
    };
    Some(Failure::new(cause, data.tag("error").map_or_else(|| format!("unexpected status {status}"), str::to_owned)))
}

/// Returns the arguments that set variables. The options of a script can depend on them.
fn variable_arguments(arguments: &[String]) -> Vec<&str> {
    let is_flag = |argument: &str| matches!(argument, "-e" | "--env");
    let is_needed = |(index, argument): &(usize, &String)| {
        argument.starts_with("-e")
            || argument.starts_with("--env")
            || index.checked_sub(1).is_some_and(|it| is_flag(&arguments[it]))
    };
    arguments.iter().enumerate().filter(is_needed).map(|(_, argument)| argument.as_str()).collect()
}

/// Returns the thresholds in the output of `k6 inspect`.
fn read_thresholds(options: &str, ignored: &[String]) -> Result<BTreeMap<String, Threshold>, String> {
    let options: Value =
        serde_json::from_str(options).map_err(|error| format!("failed to read the script's options: {error}"))?;
    let mut thresholds = BTreeMap::new();
    for (metric, conditions) in options["thresholds"].as_object().into_iter().flatten() {
        let text = |condition: &Value| condition.as_str().or(condition["threshold"].as_str()).map(str::to_owned);
        let conditions: Vec<String> = conditions.as_array().into_iter().flatten().filter_map(text).collect();
        if !conditions.is_empty() && !ignored.contains(metric) {
            thresholds.insert(metric.clone(), Threshold { conditions, ..Threshold::default() });
        }
    }
    let tick = Tick { thresholds, ..Tick::default() };
    if tick.is_valid() {
        return Ok(tick.thresholds);
    }
    Err(format!(
        "the script must have at most {MAX_THRESHOLDS} thresholds, whose metrics have at most {} bytes; list others in k6.ignoredThresholds",
        Tick::MAX_NAME_BYTES
    ))
}
