//! Checks the status of runs: valid transitions and no changes after the end (S2), and a limited size (S11).

use serde_json::Value;

use crate::{
    history::{History, Version},
    names::text,
    user::is_final,
};

use super::{Violation, report};

/// Maximum size of a run with its status in bytes.
const MAX_RUN_BYTES: usize = 128 * 1024;
/// Maximum size of a record in bytes.
const MAX_RECORD_BYTES: usize = 600 * 1024;

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    for version in &history.versions {
        let limit = if version.resource == "configmaps" { MAX_RECORD_BYTES } else { MAX_RUN_BYTES };
        let size = version.object.to_string().len();
        if version.resource != "pods" && size > limit {
            report(violations, "S11", format!("{} {} has {size} bytes", version.resource, version.name()));
        }
    }
    for run in history.runs() {
        for pair in run.windows(2) {
            if !history.gaps {
                check_transition(pair[0], pair[1], violations);
            }
            check_finished(pair[0], pair[1], violations);
        }
    }
    // This also finds writes that change nothing.
    for request in history.requests.iter().filter(|request| request.is_status() && request.is_committed()) {
        let before = text(&request.body["metadata"]["resourceVersion"]);
        let base = history.versions.iter().find(|version| {
            version.resource == "soakruns" && text(&version.object["metadata"]["resourceVersion"]) == before
        });
        let finished =
            base.filter(|base| is_final(text(&base.object["status"]["phase"])) && !needs_rerun(&base.object));
        if let Some(base) = finished {
            report(
                violations,
                "S2",
                format!("the status of the finished run {} was written at {} ms", base.name(), request.at),
            );
        }
    }
}

/// Returns whether the user has requested another run attempt.
fn needs_rerun(run: &Value) -> bool {
    run["spec"]["rerunToken"] != run["status"]["rerunToken"]
}

fn check_transition(before: &Version, after: &Version, violations: &mut Vec<Violation>) {
    let attempt = |version: &Version| version.object["status"]["attempt"].as_u64().unwrap_or(0);
    let phase = |version: &Version| match text(&version.object["status"]["phase"]) {
        "" => "Pending".to_owned(),
        phase => phase.to_owned(),
    };
    let (from, to) = (phase(before), phase(after));
    if from == to {
        return;
    }
    let is_valid = match from.as_str() {
        "Pending" | "Validating" => {
            matches!(to.as_str(), "Validating" | "SettingUp" | "Running" | "Succeeded" | "Failed" | "Aborted")
        }
        "SettingUp" | "CoolingDown" => matches!(to.as_str(), "Running" | "CleaningUp") || is_final(&to),
        "Running" => matches!(to.as_str(), "CoolingDown" | "CleaningUp") || is_final(&to),
        "CleaningUp" => is_final(&to),
        _ => attempt(after) == attempt(before) + 1 && matches!(to.as_str(), "Pending" | "Validating" | "Failed"),
    };
    if !is_valid {
        let text = format!("run {} went from {from} to {to} at revision {}", after.name(), after.revision());
        report(violations, "S2", text);
    }
}

fn check_finished(before: &Version, after: &Version, violations: &mut Vec<Violation>) {
    let (old, new) = (&before.object["status"], &after.object["status"]);
    if is_final(text(&old["phase"])) && !needs_rerun(&before.object) && old != new {
        report(violations, "S2", format!("the finished run {} changed at revision {}", after.name(), after.revision()));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::sample, *};

    fn violated_rules(statuses: &[Value]) -> Vec<&'static str> {
        let versions = (1..).zip(statuses).map(|(revision, status)| sample::run(revision, status.clone())).collect();
        let mut violations = Vec::new();
        check(&History { versions, ..History::default() }, &mut violations);
        violations.into_iter().map(|violation| violation.rule).collect()
    }

    fn phase(phase: &str) -> Value {
        json!({"phase": phase, "attempt": 1})
    }

    #[test]
    fn invalid_transition_is_violation() {
        assert!(
            violated_rules(&[phase("Pending"), phase("Validating"), phase("Running"), phase("Succeeded")]).is_empty()
        );
        assert_eq!(violated_rules(&[phase("Running"), phase("SettingUp")]), ["S2"]);
        assert_eq!(violated_rules(&[phase("CleaningUp"), phase("Running")]), ["S2"]);
    }

    #[test]
    fn change_of_finished_run_is_violation() {
        let mut changed = phase("Failed");
        changed["message"] = json!("other");
        assert_eq!(violated_rules(&[phase("Failed"), changed]), ["S2"]);
        assert_eq!(violated_rules(&[phase("Failed"), phase("Running")]), ["S2", "S2"]);
    }

    #[test]
    fn oversized_run_is_violation() {
        let mut large = phase("Running");
        large["message"] = json!("x".repeat(MAX_RUN_BYTES));
        assert_eq!(violated_rules(&[large]), ["S11"]);
    }
}
