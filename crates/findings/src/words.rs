//! Sentences, counts and IDs.

use soak_api::{
    checkpoint::Cause,
    findings::{ExperimentKind, Fault, Finding, FindingKind},
    format,
    records::{MatchedLine, MonitorRecord},
    text,
};

/// Maximum length of a quoted message or line, in bytes.
const MAX_QUOTE: usize = 200;
/// Maximum length of the peers in a title in bytes, so that the end of a sentence fits into the message of a step.
const MAX_PEERS: usize = 48;
/// Maximum length of an ID in bytes.
const MAX_ID: usize = 160;
/// Maximum number of words in the ID of a part that was left out.
const MAX_ID_WORDS: usize = 5;

/// Returns a text on one line, with a capital letter and a period.
pub fn sentence(text: &str) -> String {
    let mut text = one_line(text).trim_end_matches([' ', '.']).to_owned();
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text + "."
}

/// Adds a clause to a sentence.
pub fn extend(start: &str, clause: &str) -> String {
    sentence(&format!("{}; {clause}", start.trim_end_matches('.')))
}

pub(crate) fn one_line(text: &str) -> String {
    text::without_colors(text).replace(['\n', '\r'], " ")
}

/// Formats a count, with spaces between groups of digits.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub fn count(count: impl TryInto<u64>) -> String {
    format::number(count.try_into().unwrap_or(u64::MAX) as f64)
}

/// Formats a count with a noun whose plural ends in `s`.
pub fn counted(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", count(number), if number == 1 { "" } else { "s" })
}

/// Formats the time of a recovery, which is only known to the second.
pub fn whole_seconds(seconds: f64) -> String {
    format::duration(seconds.round().max(1.0))
}

/// Describes when growing memory reaches its limit.
pub fn time_to_limit(limit: f64, hours: f64) -> String {
    format!("reaches its limit of {} in {}", format::bytes(limit), format::forecast(hours))
}

/// Returns the start of a sentence about the growing memory or disk usage of a pod.
pub fn describe_usage(pod: &str, resource: &str, per_hour: &str) -> String {
    let name = if resource == "memory" { "Memory" } else { "Disk usage" };
    format!("{name} of pod {pod} grows by {per_hour} per hour")
}

pub(crate) fn quote(text: &str) -> String {
    text::cut(text.trim(), MAX_QUOTE)
}

/// Quotes a line, and adds the number of all lines of its monitor if that is known.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the conversion saturates")]
pub(crate) fn describe_line(line: &MatchedLine, monitor: Option<&MonitorRecord>) -> String {
    let logged = format!("pod {} logged “{}”", line.pod, quote(&line.text));
    let Some(monitor) = monitor.filter(|monitor| !monitor.buckets.is_empty()) else { return logged };
    let sum: f64 = monitor.buckets.iter().map(|bucket| f64::from(bucket.count) * f64::from(bucket.mean)).sum();
    format!("{logged} ({})", counted((sum.round() as u64).max(monitor.lines.len() as u64), "matching line"))
}

/// Returns the name of a fault for a sentence, such as `a stall of db:5432`.
pub fn title(fault: &Fault) -> String {
    let peers = peers(fault);
    match fault.behavior {
        Some(ExperimentKind::Stall | ExperimentKind::Hang) => format!("a stall of {peers}"),
        Some(ExperimentKind::Reset) => format!("a reset of the connections to {peers}"),
        Some(ExperimentKind::DeadConnections) => format!("dead connections to {peers}"),
        Some(ExperimentKind::IdleConnections) => format!("idle connections to {peers} that died"),
        Some(ExperimentKind::Outage) => format!("an outage of {peers}"),
        Some(ExperimentKind::Crash) if fault.peers.is_some() => format!("a start during an outage of {peers}"),
        Some(ExperimentKind::Crash) => "a crash".into(),
        Some(ExperimentKind::ReplaceDependency) => format!("the replacement of {peers}"),
        Some(ExperimentKind::Abort) => "clients that abort".into(),
        Some(ExperimentKind::ConnectAndClose) => "clients that connect and close".into(),
        Some(ExperimentKind::Burst) => "a burst of requests".into(),
        Some(ExperimentKind::UnknownPaths) => "requests for unknown paths".into(),
        Some(ExperimentKind::BadNetwork) => format!("a bad network to {peers}"),
        Some(ExperimentKind::Restart | ExperimentKind::Kill | ExperimentKind::Lifecycle) | None => {
            format!("the fault {}", fault.step)
        }
    }
}

/// Names the servers whose connections a fault has affected.
pub fn peers(fault: &Fault) -> String {
    fault.peers.as_ref().map_or_else(|| "the dependencies".into(), |peers| text::cut(peers, MAX_PEERS))
}

/// Returns an ID such as `no-recovery/stall`. `subject` must be the same in the next run.
pub fn id(kind: FindingKind, subject: &str) -> String {
    let words: Vec<&str> = subject.split_whitespace().collect();
    let separator = if words.is_empty() { "" } else { "/" };
    text::cut(&format!("{}{separator}{}", name_kind(kind), words.join("-")), MAX_ID)
}

/// Returns the first part of the IDs of a kind, such as `no-recovery`.
pub fn name_kind(kind: FindingKind) -> String {
    let mut name = String::new();
    for letter in kind.as_str().chars() {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('-');
        }
        name.push(letter.to_ascii_lowercase());
    }
    name
}

/// Returns the command that prints the section of the manual about an error or a warning.
pub fn explain_command(kind: FindingKind) -> Option<String> {
    (!kind.is_gap() && kind != FindingKind::Other).then(|| format!("kubectl soak explain {}", name_kind(kind)))
}

/// Returns the part of an ID that names a step, an alert, a check or a load.
pub(crate) fn name_source(source: &Cause) -> String {
    match source {
        Cause::Step { phase, step } => format!("{phase}/{step}"),
        Cause::Alert { monitor, alert } => format!("{monitor}/{alert}"),
        Cause::Phase { phase: name }
        | Cause::Check { check: name }
        | Cause::Load { load: name }
        | Cause::FailedRequests { load: name } => name.clone(),
        Cause::Signal => "signal".into(),
        Cause::Other => "run".into(),
    }
}

/// Returns the function, class or kind of a site. Lines, addresses and the numbers in paths change between runs.
pub(crate) fn name_site(site: &str) -> String {
    let mut stable = String::new();
    for letter in without_place(site).chars().map(|letter| if letter.is_ascii_digit() { '#' } else { letter }) {
        if letter != '#' || !stable.ends_with('#') {
            stable.push(letter);
        }
    }
    stable
}

/// Returns the gap for a part of a soak that was left out, such as `the fault kill (because of ...)`.
pub fn not_tested(part: &str) -> Finding {
    let subject = part.split_once(" (").map_or(part, |(subject, _)| subject);
    let words = subject.split([' ', ',']).filter(|word| !["a", "the", "of", "fault", "faults"].contains(word));
    Finding {
        id: id(FindingKind::NotTested, &words.take(MAX_ID_WORDS).collect::<Vec<_>>().join(" ")),
        kind: FindingKind::NotTested,
        message: format!("not tested: {part}"),
        fix: "remove the reason, or test this part in another way".into(),
        ..Finding::default()
    }
}

/// Returns a site without the file and the line, or the state, at its end.
pub(crate) fn without_place(site: &str) -> &str {
    site.split_once(" (").map_or(site, |(name, _)| name)
}
