//! Checks that each run finishes (L1, or L4 with lost events) with the expected verdict, and that deleted runs disappear (L3).

use crate::{
    history::{History, Version},
    names::text,
    user,
    workload::Expected,
};

use super::{SessionInfo, Violation, report};

pub(super) fn check(history: &History, session: &SessionInfo<'_>, violations: &mut Vec<Violation>) {
    for run in session.expected {
        let versions = history.runs().into_iter().rfind(|it| it[0].name() == run.name);
        let Some(last) = versions.and_then(|it| it.last().copied()) else {
            report(violations, "L1", format!("run {} does not exist", run.name));
            continue;
        };
        check_end(last, session, violations);
        if session.keeps_verdicts {
            check_verdict(last, run.expected, violations);
        }
    }
}

fn check_end(last: &Version, session: &SessionInfo<'_>, violations: &mut Vec<Violation>) {
    let status = &last.object["status"];
    if user::has_finished(last) {
        return;
    }
    let deleting = last.object["metadata"]["deletionTimestamp"].is_string();
    let rule = match (deleting, session.scenario) {
        (true, _) => "L3",
        (false, "watches" | "silent-watch" | "stale-cache") => "L4",
        _ => "L1",
    };
    let (phase, step, message) = (text(&status["phase"]), text(&status["currentStep"]), text(&status["message"]));
    report(violations, rule, format!("run {} did not finish: {phase} at {step}: {message}", last.name()));
}

fn check_verdict(last: &Version, expected: Expected, violations: &mut Vec<Violation>) {
    let status = &last.object["status"];
    let is_expected = match expected {
        Expected::Deleted => true,
        Expected::Phase(phase) => status["phase"] == phase,
    };
    if !is_expected && !last.deleted && user::has_finished(last) {
        report(
            violations,
            "verdict",
            format!(
                "run {} finished as {} instead of {expected:?}: {}",
                last.name(),
                status["phase"],
                status["message"]
            ),
        );
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{super::sample, *};
    use crate::workload::Run;

    fn violated_rules(status: &Value, deleting: bool, keeps_verdicts: bool) -> Vec<&'static str> {
        let mut last = sample::run(1, status.clone());
        if deleting {
            last.object["metadata"]["deletionTimestamp"] = json!("2026-11-24T00:00:00Z");
        }
        let expected = [Run { name: "r", expected: Expected::Phase("Succeeded"), spec: Value::Null }];
        let session = SessionInfo { keeps_verdicts, expected: &expected, ..sample::session() };
        let mut violations = Vec::new();
        check(&History { versions: vec![last], ..History::default() }, &session, &mut violations);
        violations.into_iter().map(|violation| violation.rule).collect()
    }

    #[test]
    fn unfinished_run_and_wrong_verdict_are_violations() {
        let phase = |phase: &str| json!({"phase": phase, "attempt": 1});
        assert!(violated_rules(&phase("Succeeded"), false, true).is_empty());
        assert_eq!(violated_rules(&phase("Running"), false, true), ["L1"]);
        assert_eq!(violated_rules(&phase("CleaningUp"), true, true), ["L3"]);
        assert_eq!(violated_rules(&phase("Succeeded"), true, true), ["L3"]);
        assert_eq!(violated_rules(&phase("Failed"), false, true), ["verdict"]);
        assert!(violated_rules(&phase("Failed"), false, false).is_empty());
    }
}
