//! Lines about the faults that have ended and the findings that have appeared, while a command waits for a run.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};

use soak_api::{
    RunState,
    checkpoint::{OutputValue, StepState, StepStatus},
    spec::step::InjectStep,
};
use soak_findings::words::{sentence, whole_seconds};

/// Number of times that a fault gets a line for the same result. A run of a month would otherwise flood a log.
const MAX_REPETITIONS: u32 = 5;

/// Lines that a command has printed.
#[derive(Default)]
pub(super) struct News {
    /// End of the latest occurrence of each fault, by its phase and its step.
    ended: BTreeMap<(String, String), DateTime<Utc>>,
    /// Number of lines by their step and their mark.
    repetitions: BTreeMap<(String, &'static str), u32>,
    /// Faults that are being repeated at once, by their phase and their step.
    repeated: BTreeSet<(String, String)>,
    findings: BTreeSet<String>,
}

impl News {
    /// Returns the lines that are new in a status.
    pub(super) fn lines(&mut self, status: &RunState) -> Vec<String> {
        let mut lines = Vec::new();
        for phase in status.current_section.iter().flat_map(|section| &section.phases) {
            for step in phase.steps.iter().filter(|step| !step.state.is_final() && is_repeated_at_once(step)) {
                // The status never shows the end of a fault that is repeated at once.
                if self.repeated.insert((phase.name.clone(), step.name.clone())) {
                    lines.push(line(
                        "again",
                        &step.name,
                        "occurs again, to show whether it leaves something each time",
                    ));
                }
            }
            for step in phase.steps.iter().filter(|step| step.state.is_final() && step.fault().is_some()) {
                let Some(end) = step.finished_at else { continue };
                if self.ended.insert((phase.name.clone(), step.name.clone()), end) != Some(end) {
                    let is_repeated = self.repeated.remove(&(phase.name.clone(), step.name.clone()));
                    lines.extend(self.describe_fault(status, step, is_repeated));
                }
            }
        }
        // The command prints all of them at the end.
        if status.termination.is_none() {
            let new = status.findings.iter().filter(|it| !it.kind.is_gap() && self.findings.insert(it.id.clone()));
            lines.extend(new.map(|finding| line("FOUND", &finding.id, &sentence(&finding.message))));
        }
        lines
    }

    fn describe_fault(&mut self, status: &RunState, step: &StepStatus, is_repeated: bool) -> Option<String> {
        let (mark, result) = judge(status, step, is_repeated);
        let times = self.repetitions.entry((step.name.clone(), mark)).or_default();
        *times = times.saturating_add(1);
        let note = if *times == MAX_REPETITIONS { "; further results like this are not shown" } else { "" };
        (*times <= MAX_REPETITIONS).then(|| line(mark, &step.name, &format!("{result}{note}")))
    }
}

/// Returns whether a step repeats its fault, and not because of an interval.
fn is_repeated_at_once(step: &StepStatus) -> bool {
    step.repetitions.as_ref().is_some_and(|it| it.is_adaptive)
}

fn line(mark: &str, name: &str, text: &str) -> String {
    format!("  {mark:<7} {name:<19} {text}")
}

/// Returns the mark and the result of a fault that has ended.
fn judge(status: &RunState, step: &StepStatus, is_repeated: bool) -> (&'static str, String) {
    let text = |name| if let Some(OutputValue::Text(text)) = step.outputs.get(name) { Some(text) } else { None };
    let number = |name| step.outputs.get(name).and_then(OutputValue::as_number);
    let peers = text(InjectStep::PEERS).map_or_default(|peers| format!("{peers}; "));
    let restarts = status.monitors().iter().flat_map(|monitor| &monitor.restarts);
    let mut restarts = restarts.filter(|it| step.started_at <= Some(it.at) && Some(it.at) <= step.finished_at);
    let recovery = number(InjectStep::LOAD_RECOVERY).or_else(|| number(InjectStep::TIME_TO_RECOVER));
    let result = recovery.map_or_else(|| "ended".into(), |seconds| format!("recovered in {}", whole_seconds(seconds)));
    match (step.state, text(InjectStep::SHORTFALL), restarts.next()) {
        (StepState::Failed, ..) if step.outputs.contains_key(InjectStep::BUSY_NODE) => {
            ("unclear", format!("the node was overloaded; {}", step.message))
        }
        (StepState::Failed, ..) => ("FAILED", step.message.clone()),
        (StepState::Stopped, ..) => ("stopped", "the run has ended it early".into()),
        (_, _, Some(restart)) => ("restart", format!("{peers}{result}, but pod {} has restarted", restart.pod)),
        (_, Some(shortfall), None) => ("skipped", shortfall.clone()),
        // A residue is proven only after a calm time.
        (_, None, None) if is_repeated => {
            ("ended", format!("{peers}{result}; the wait without faults shows what remains"))
        }
        (_, None, None) => ("ok", format!("{peers}{result}")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn after_stall(cycle: i64, state: &str) -> RunState {
        let at = DateTime::from_timestamp(60 * cycle, 0);
        let outputs = json!({"injectedAt": at, "peers": "db:5432", "loadRecoverySeconds": 4.6});
        let step =
            json!({"name": "stall", "state": state, "finishedAt": at, "message": "no recovery", "outputs": outputs});
        let phase = json!({"name": "faults", "attempt": 1, "firstStartedAt": at, "startedAt": at, "steps": [step]});
        let section = json!({"section": "Cycle", "cycle": cycle, "startedAt": at, "deadline": at, "phases": [phase]});
        RunState { current_section: serde_json::from_value(section).unwrap(), ..RunState::default() }
    }

    #[test]
    fn fault_gets_one_line_and_long_run_shows_only_new_results() {
        let mut news = News::default();
        assert_eq!(
            news.lines(&after_stall(1, "Succeeded")),
            ["  ok      stall               db:5432; recovered in 5 s"]
        );
        assert_eq!(news.lines(&after_stall(1, "Succeeded")), [""; 0]);
        assert_eq!((2..1_000).flat_map(|cycle| news.lines(&after_stall(cycle, "Succeeded"))).count(), 4);
        assert_eq!(news.lines(&after_stall(1_000, "Failed")), ["  FAILED  stall               no recovery"]);
    }
}
