//! Words for a night of a schedule with `workloadSelector`. Its message, its page and the terminal all show them.

use soak_api::{
    status::night::{Night, OpenError, WorkloadResult, WorkloadState},
    text,
};

use crate::words::counted;

/// Maximum length of the message and of each of its sections, in bytes. Some chats limit messages to 4,096 characters.
const MAX_MESSAGE: usize = 3_300;
const MAX_SECTION: usize = 1_500;
/// Length that the message keeps for each later section.
const MIN_SECTION: usize = 200;

/// Workloads with the same kind of news.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Section {
    pub title: &'static str,
    pub lines: Vec<Line>,
}

/// News about one workload.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Line {
    pub workload: String,
    pub text: String,
}

/// Returns a sentence such as `5 workloads: 1 failed, 3 succeeded, 1 left out`.
pub fn describe(night: &Night) -> String {
    use WorkloadState::{Failed, LeftOut, NotReached, NotTested, Running, Succeeded, Waiting};
    if night.workloads.is_empty() {
        return "The selector matches no workload".into();
    }
    let count = |state: WorkloadState| {
        let number = night.workloads.iter().filter(|it| it.state.describe() == state.describe()).count();
        (number > 0).then(|| format!("{number} {}", state.describe().to_lowercase()))
    };
    let counts: Vec<String> =
        [Failed, NotTested, NotReached, Succeeded, Running, Waiting, LeftOut].into_iter().filter_map(count).collect();
    format!("{}: {}", counted(night.workloads.len() as u64, "workload"), counts.join(", "))
}

/// Returns the news of a night, the most urgent first.
pub fn sections(night: &Night) -> Vec<Section> {
    let section = |title, describe: &dyn Fn(&WorkloadResult) -> Option<String>| {
        let line = |it: &WorkloadResult| Some(Line { workload: it.workload_ref.to_string(), text: describe(it)? });
        let mut lines: Vec<Line> = night.workloads.iter().filter_map(line).collect();
        lines.sort_by(|one, other| one.workload.cmp(&other.workload));
        Section { title, lines }
    };
    let reason_of = |state| move |it: &WorkloadResult| (it.state == state).then(|| it.message.clone());
    let is_first = |it: &WorkloadResult| !night.earlier_nights.is_empty() && it.earlier_states.is_empty();
    let all = [
        section("Faults that couldn't be reverted", &|it| {
            it.has_left_fault.then(|| "see kubectl get failureinjections".into())
        }),
        section("New errors", &|it| describe_new_errors(night, it)),
        section("Fixed", &|it| (!it.fixed.is_empty()).then(|| it.fixed.join(", "))),
        section("Still failing", &|it| describe_old_errors(night, it)),
        section("Not tested", &reason_of(WorkloadState::NotTested)),
        section("Not reached, and first in the next night", &|it| {
            (it.state == WorkloadState::NotReached).then(String::new)
        }),
        section("New workloads", &|it| is_first(it).then(|| it.state.describe().to_lowercase())),
        section("Left out", &reason_of(WorkloadState::LeftOut)),
    ];
    all.into_iter().filter(|section| !section.lines.is_empty()).collect()
}

fn describe_new_errors(night: &Night, result: &WorkloadResult) -> Option<String> {
    let ids: Vec<&str> = result.errors.iter().filter(|error| night.is_new(error)).map(|error| &*error.id).collect();
    if ids.is_empty() {
        // A test can fail without a finding.
        return (result.state == WorkloadState::Failed && result.errors.is_empty()).then(|| result.message.clone());
    }
    Some(format!("{}: {}", ids.join(", "), result.message))
}

fn describe_old_errors(night: &Night, result: &WorkloadResult) -> Option<String> {
    let all: Vec<String> = result.errors.iter().filter(|error| !night.is_new(error)).map(describe_error).collect();
    let caveat = if result.state == WorkloadState::Failed { "" } else { " (no verdict in this night)" };
    (!all.is_empty() && result.state != WorkloadState::LeftOut).then(|| all.join(", ") + caveat)
}

/// Returns a text such as `leak/heap since 2027-01-31`.
pub fn describe_error(OpenError { id, since }: &OpenError) -> String {
    format!("{id} since {}", since.format("%F"))
}

impl Line {
    pub fn describe(&self) -> String {
        if self.text.is_empty() { self.workload.clone() } else { format!("{}: {}", self.workload, self.text) }
    }
}

/// Returns the sections for a chat. In one that is too long, the last workloads have only their names, or only their number.
pub fn message(night: &Night) -> String {
    let (mut message, sections) = (String::new(), sections(night));
    for (index, Section { title, lines }) in sections.iter().enumerate() {
        let later = sections.len() - index - 1;
        let room = MAX_MESSAGE.saturating_sub(message.len() + later * MIN_SECTION).min(MAX_SECTION);
        let mut text = format!("\n{title}:");
        for (index, line) in lines.iter().enumerate() {
            let (line, rest) = (format!("\n- {}", line.describe()), &lines[index..]);
            if text.len() + line.len() > room * 2 / 3 && (rest.len() > 1 || text.len() + line.len() > room) {
                let names: Vec<&str> = rest.iter().map(|line| &*line.workload).collect();
                let summary = format!("\n- {}: {}", counted(rest.len() as u64, "workload"), names.join(", "));
                text += &text::cut(&summary, room.saturating_sub(text.len()).max(MIN_SECTION / 2));
                break;
            }
            text += &line;
        }
        message += &text;
    }
    message
}
