//! Adapter for k6. It reads each sample from k6's JSON output, and collects those that the script's thresholds need.

mod options;
mod output;

use std::{cell::RefCell, collections::HashSet, env, time::Duration};

use serde::Deserialize;
use tokio::process::Command;

use super::{Explanation, LogLine, Samples, Tool, failed_to_start, names::request_name};
use crate::recorder::Recorder;
use options::{Archive, Arguments};
use output::{Data, Line, NEEDED_TAGS, Selector, find_failure};
use soak_analysis::load::Warning;
use soak_load_config as config;
use soak_load_config::{Config, Script};

/// Metrics that have one sample for each request or connection, with its duration.
const REQUEST_METRICS: [&str; 3] = ["http_req_duration", "grpc_req_duration", "ws_connecting"];
/// Other metrics that the worker reads.
const PROGRESS_METRICS: [&str; 5] =
    ["iterations", "dropped_iterations", "vus", "ws_msgs_received", "grpc_streams_msgs_received"];
/// Arguments after those of the user, so that nothing hides an error. A stopped k6 logs that of `teardown` only if it is verbose.
const LOG_ARGUMENTS: [&str; 3] = ["--log-format=json", "--log-output=stderr", "--verbose"];
/// Number of distinct URLs from which the memory of k6 seems to grow without a limit.
const MANY_URLS: usize = 500;

pub(crate) struct K6 {
    script: Script,
    /// Arguments of `k6 run`.
    arguments: Vec<String>,
    selectors: Vec<Selector>,
    /// Distinct names of requests, up to [`MANY_URLS`].
    urls: RefCell<HashSet<String>>,
}

/// Line of the log.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Entry {
    level: String,
    msg: String,
    error: Option<String>,
    source: Option<String>,
    scenario: Option<String>,
}

impl K6 {
    /// Asks k6 for its version and for the options of the script. This also finds syntax errors and invalid thresholds.
    pub async fn new(config: &Config, k6: &config::K6, recorder: &Recorder) -> Result<Self, String> {
        let Script { path, args, .. } = &k6.script;
        let mut this =
            Self { script: k6.script.clone(), arguments: Vec::new(), selectors: Vec::new(), urls: RefCell::default() };
        let version = this.output(&["version".into()]).await?;
        let own = LOG_ARGUMENTS.into_iter().chain([path.as_str()]).map(String::from);
        let archive = ["archive", "--archive-out=-", "--include-system-env-vars"].map(String::from).into_iter();
        let archive: Vec<_> = archive.chain(Arguments::split(args, true).common).chain(own.clone()).collect();
        let Archive { options, reads_vu_number } = Archive::read(&this.output(&archive).await?)
            .map_err(|error| format!("failed to read the script's options: {error}"))?;
        if reads_vu_number && config.workers > 1 {
            recorder.warn(Warning::RepeatedVuNumbers);
        }

        let Arguments { common, mut outputs } = Arguments::split(args, false);
        let skips_thresholds =
            common.iter().any(|it| ["--no-thresholds", "--no-thresholds=true"].contains(&it.as_str()))
                || env::var("K6_NO_THRESHOLDS").is_ok_and(|it| it == "true" || it == "1");
        let thresholds = if skips_thresholds { [].into() } else { options.thresholds(&k6.ignored_thresholds)? };
        let mut tags = options.system_tags.unwrap_or_default();
        let added: Vec<&str> = NEEDED_TAGS.into_iter().filter(|tag| !tags.iter().any(|it| it == tag)).collect();
        // With k6 alone, a threshold on a tag that is turned off has no samples.
        let can_match = |selector: &Selector| selector.tags.iter().all(|(tag, _)| !added.contains(&tag.as_str()));
        this.selectors = thresholds.keys().map(|text| Selector::parse(text)).filter(can_match).collect();
        recorder.update(|tick| tick.thresholds = thresholds);
        tags.extend(added.into_iter().map(String::from));
        if outputs.is_empty() {
            outputs.extend(env::var("K6_OUT").unwrap_or_default().split_terminator(',').map(String::from));
        }

        // The summary and the thresholds of k6 keep each sample in memory.
        let is_old = [b"k6 v0.", b"k6 v1."].iter().any(|prefix| version.starts_with(*prefix));
        let summary = if is_old { "--no-summary" } else { "--summary-mode=disabled" };
        this.arguments = ["run", "--quiet", "--no-thresholds", summary, "--out=json=-"].map(String::from).into();
        this.arguments.extend(outputs.iter().map(|output| format!("--out={output}")));
        this.arguments.push(format!("--system-tags={}", tags.join(",")));
        this.arguments.extend(segment_arguments(config).into_iter().chain(common).chain(own));
        Ok(this)
    }

    fn program(&self) -> Command {
        let mut command = Command::new(&self.script.program);
        command.env("K6_NO_USAGE_REPORT", "true");
        command
    }

    async fn output(&self, arguments: &[String]) -> Result<Vec<u8>, String> {
        let output =
            self.program().args(arguments).output().await.map_err(|error| failed_to_start(Self::NAME, &error))?;
        if output.status.success() {
            return Ok(output.stdout);
        }
        let mut explanation = Explanation::default();
        String::from_utf8_lossy(&output.stderr).lines().for_each(|line| explanation.add(self.read_log(line)));
        Err(explanation.describe(Self::NAME, output.status))
    }

    fn needs(&self, metric: &[u8]) -> bool {
        let mut all = REQUEST_METRICS.into_iter().chain(PROGRESS_METRICS);
        all.any(|it| it.as_bytes() == metric) || self.selectors.iter().any(|it| it.metric.as_bytes() == metric)
    }

    fn add_to_thresholds(&self, metric: &str, data: &Data<'_>, recorder: &Recorder) {
        recorder.update(|tick| {
            for selector in self.selectors.iter().filter(|selector| selector.metric == metric) {
                let Some(threshold) = tick.thresholds.get_mut(&selector.text) else { continue };
                threshold.is_counter = data.kind.as_ref().map(|kind| kind == "counter").or(threshold.is_counter);
                let is_selected = selector.tags.iter().all(|(name, value)| data.tag(name) == Some(value));
                data.value.filter(|_| is_selected).into_iter().for_each(|value| threshold.record(value));
            }
        });
    }

    fn count_url(&self, url: &str, recorder: &Recorder) {
        let mut urls = self.urls.borrow_mut();
        if urls.len() < MANY_URLS && !urls.contains(url) && urls.insert(url.to_owned()) && urls.len() == MANY_URLS {
            recorder.warn(Warning::ManyUrls);
        }
    }
}

/// Returns the arguments that give a worker its part of the script.
fn segment_arguments(config: &Config) -> Vec<String> {
    if config.workers == 1 {
        return Vec::new();
    }
    let point = |index: u32| format!("{index}/{}", config.workers);
    let sequence: Vec<String> = (0..=config.workers).map(point).collect();
    vec![
        format!("--execution-segment={}:{}", point(config.worker), point(config.worker + 1)),
        format!("--execution-segment-sequence={}", sequence.join(",")),
    ]
}

impl Tool for K6 {
    const NAME: &str = "k6";
    const STOPPED_CODE: Option<i32> = Some(105);

    fn command(&self) -> Command {
        let mut command = self.program();
        command.args(&self.arguments);
        command
    }

    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the value is a number of iterations")]
    fn read_sample(&self, line: &[u8], samples: &Samples<'_>) {
        // Eight of the nine samples of a request are not needed, and parsing them would cost more than the request.
        let metric = line.strip_prefix(br#"{"metric":""#).and_then(|rest| rest.split(|byte| *byte == b'"').next());
        if metric.is_some_and(|metric| !self.needs(metric)) {
            return;
        }
        let Ok(Line { metric, data }) = serde_json::from_slice(line) else { return };
        self.add_to_thresholds(&metric, &data, samples.recorder);
        let Some(value) = data.value else { return };
        match &*metric {
            "iterations" => {
                samples.recorder.update(|tick| tick.started += value as u64);
                samples.progress();
            }
            "dropped_iterations" => samples.recorder.update(|tick| tick.dropped += value as u64),
            "vus" if value == 0.0 => samples.idle(),
            "vus" => samples.busy(),
            "ws_msgs_received" | "grpc_streams_msgs_received" => samples.progress(),
            metric if REQUEST_METRICS.contains(&metric) => {
                let name = data.tag("name").or(data.tag("url")).unwrap_or(metric);
                self.count_url(name, samples.recorder);
                let latency = Duration::try_from_secs_f64(value / 1e3).unwrap_or_default();
                samples.request(&request_name(name), latency, find_failure(metric, &data).as_ref());
            }
            _ => {}
        }
    }

    fn read_log(&self, line: &str) -> LogLine {
        // k6 refuses its arguments before it knows the format of the log.
        let Ok(Entry { level, msg, error, source, scenario }) = serde_json::from_str(line) else {
            return LogLine::Detail(line.to_owned());
        };
        let start = |text: &str| text.lines().map(str::trim).take(2).collect::<Vec<_>>().join(" ");
        match level.as_str() {
            "debug" if msg == "teardown() aborted by error" => LogLine::Failure(start(&error.unwrap_or(msg))),
            "debug" if msg == "Start of test run" => LogLine::Started,
            "debug" => LogLine::Debug,
            // The script itself can log errors, which don't explain why k6 exits.
            _ if level != "error" || source.as_deref() == Some("console") => LogLine::Plain,
            _ if scenario.is_some() => LogLine::Exception(start(&msg)),
            _ if msg.starts_with("test marked as failed") => LogLine::Failure(start(&msg)),
            _ => LogLine::Error(start(&msg)),
        }
    }
}
