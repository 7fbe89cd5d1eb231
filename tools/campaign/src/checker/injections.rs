//! Checks injections: valid transitions and no changes after the end (S2), no field in two active injections (S8), no late start (S9), and
//! an end of each injection (L1, L3).

use chrono::{DateTime, TimeDelta, Utc};

use crate::{
    history::{History, Version},
    names::text,
    user::injection_has_finished,
};

use super::{
    SessionInfo, Violation, effects,
    journal::{Injection, entries, has_journal, is_deleting, is_final, phase},
    report,
};

/// Tolerance for the time of a journal.
const TOLERANCE: TimeDelta = TimeDelta::milliseconds(500);

pub(super) fn check(history: &History, session: &SessionInfo<'_>, violations: &mut Vec<Violation>) {
    let all = Injection::all(history);
    let effects = effects::all(history);
    let mut claimants = Vec::new();
    for (index, injection) in all.iter().enumerate() {
        for pair in injection.0.windows(2) {
            if !history.gaps {
                check_transition(pair[0], pair[1], violations);
            }
        }
        // With late events, the operator starts injections late.
        if !session.loses_events {
            check_start_time(injection, violations);
        }
        let has_effect = effects.iter().any(|effect| effect.owner.is_some_and(|(owner, _)| owner == index));
        if has_effect || !has_lost_conflict(injection) {
            check_end(injection, session, violations);
            claimants.push(injection);
        }
    }
    for expected in session.injections {
        if !all.iter().any(|injection| injection.name() == expected.name) {
            report(violations, "L1", format!("injection {} does not exist", expected.name));
        }
    }
    if !history.gaps {
        check_overlaps(&claimants, violations);
    }
}

fn check_transition(before: &Version, after: &Version, violations: &mut Vec<Violation>) {
    let (from, to) = (phase(before), phase(after));
    let is_valid = from == to
        || match from {
            "Pending" => matches!(to, "Injecting" | "Failed" | "Skipped"),
            // Another injection changed the same field first, so this one waits again.
            "Injecting" => matches!(to, "Injected" | "Reverting" | "Pending"),
            "Injected" => to == "Reverting",
            "Reverting" => matches!(to, "Recovering" | "Recovered" | "Failed"),
            "Recovering" => matches!(to, "Recovered" | "Failed"),
            _ => false,
        };
    // One write can skip phases after the journal is stored.
    let skips_phases = matches!((from, to), ("Injecting" | "Injected", "Recovering" | "Recovered" | "Failed"));
    if !is_valid && !skips_phases {
        report(violations, "S2", format!("injection {} went from {from} to {to}", after.name()));
    }
    if is_final(from) && before.object["status"] != after.object["status"] {
        report(
            violations,
            "S2",
            format!("the finished injection {} changed at revision {}", after.name(), after.revision()),
        );
    }
}

/// Checks S9: the operator writes the journal before the starting deadline. It counts from the creation if `startAt` is earlier.
fn check_start_time(injection: &Injection<'_>, violations: &mut Vec<Violation>) {
    let Some(version) = injection.first(has_journal) else { return };
    let (spec, status) = (&version.object["spec"], &version.object["status"]);
    let time = |value: &serde_json::Value| text(value).parse::<DateTime<Utc>>().ok();
    let (Some(start), Some(journaled)) = (time(&spec["startAt"]), time(&status["journaledAt"])) else { return };
    let start = time(&version.object["metadata"]["creationTimestamp"]).map_or(start, |created| start.max(created));
    let deadline = text(&spec["startingDeadline"]).trim_end_matches('s').parse().unwrap_or(300);
    if journaled < start || journaled > start + TimeDelta::seconds(deadline) + TOLERANCE {
        report(violations, "S9", format!("injection {} started at {journaled} instead of {start}", injection.name()));
    }
}

/// Returns whether an injection has failed because another one had its field. If the operator finds the conflict only after a crash or a
/// lost response, it can't rule out that it has injected the fault. It then fails the injection instead of letting it wait.
fn has_lost_conflict(injection: &Injection<'_>) -> bool {
    injection.0.last().is_some_and(|last| {
        phase(last) == "Failed" && last.object["status"]["reason"] == "Conflict" && injection_has_finished(last)
    }) && injection.last_journaled().is_some()
}

fn check_end(injection: &Injection<'_>, session: &SessionInfo<'_>, violations: &mut Vec<Violation>) {
    let Some(last) = injection.0.last() else { return };
    let (name, status) = (injection.name(), &last.object["status"]);
    let description = format!("{}: {} {}", phase(last), text(&status["reason"]), text(&status["message"]));
    if !injection_has_finished(last) {
        let rule = if is_deleting(last) { "L3" } else { "L1" };
        return report(violations, rule, format!("injection {name} did not finish: {description}"));
    }
    let expected = session.injections.iter().find(|it| it.name == name);
    if let Some(expected) = expected.filter(|_| session.keeps_verdicts) {
        let is_expected =
            if expected.expected.is_empty() { last.deleted } else { expected.expected.contains(&phase(last)) };
        if !is_expected {
            report(
                violations,
                "verdict",
                format!("injection {name} did not finish in a phase of {:?}: {description}", expected.expected),
            );
        }
    }
}

/// Part of a target that an injection changes, and the revisions between which the fault was active.
struct ClaimedPart<'a> {
    injection: &'a str,
    part: (String, String),
    from: u64,
    to: u64,
}

/// Checks S8: two injections never change the same part of a target at the same time.
fn check_overlaps(all: &[&Injection<'_>], violations: &mut Vec<Violation>) {
    let mut claims: Vec<ClaimedPart<'_>> = Vec::new();
    for injection in all {
        // The operator discarded earlier journals before it changed a target.
        let Some(from) = injection.last_journaled().map(Version::revision) else { continue };
        for (index, entry) in injection.journal().into_iter().enumerate() {
            let finished = injection.first(|version| {
                version.revision() > from
                    && (version.deleted || entries(version).get(index).is_none_or(|it| it.is_final()))
            });
            let to = finished.map_or(u64::MAX, Version::revision);
            claims.extend(entry.claimed_parts().into_iter().map(|part| ClaimedPart {
                injection: injection.name(),
                part,
                from,
                to,
            }));
        }
    }
    for (index, one) in claims.iter().enumerate() {
        for other in &claims[..index] {
            let overlaps = one.part.0 == other.part.0
                && (one.part.1 == other.part.1 || one.part.1.is_empty() || other.part.1.is_empty());
            if one.injection != other.injection && overlaps && one.from < other.to && other.from < one.to {
                let text = format!("{} and {} changed {} at the same time", other.injection, one.injection, one.part.1);
                report(violations, "S8", text);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{super::sample, *};

    fn violated_rules(versions: Vec<Version>, keeps_verdicts: bool) -> Vec<&'static str> {
        let session = SessionInfo { keeps_verdicts, ..sample::session() };
        let mut violations = Vec::new();
        check(&History { versions, ..History::default() }, &session, &mut violations);
        violations.into_iter().map(|violation| violation.rule).collect()
    }

    fn finished(revision: u64, name: &str, fields: &Value) -> Version {
        let mut version = sample::injection(revision, name, "Recovered", "Reverted");
        version.object["metadata"]["finalizers"] = json!([]);
        for (field, value) in fields.as_object().into_iter().flatten() {
            version.object["status"][field] = value.clone();
        }
        version
    }

    #[test]
    fn invalid_transition_and_change_after_end_are_violations() {
        let at = |revision, phase, state| sample::injection(revision, "i", phase, state);
        let valid = vec![
            at(1, "Injecting", "Planned"),
            at(2, "Injected", "Injected"),
            at(3, "Reverting", "Injected"),
            finished(4, "i", &json!({})),
        ];
        assert!(violated_rules(valid.clone(), true).is_empty());
        assert_eq!(
            violated_rules(
                vec![at(1, "Injected", "Injected"), at(2, "Pending", "Planned"), finished(3, "i", &json!({}))],
                true
            ),
            ["S2", "S2"]
        );
        assert_eq!(
            violated_rules([valid.clone(), vec![finished(5, "i", &json!({"message": "new"}))]].concat(), true),
            ["S2"]
        );
        assert_eq!(violated_rules(valid[..3].to_vec(), true), ["L1"]);
    }

    #[test]
    fn concurrent_injections_on_same_field_are_violation() {
        let first = [sample::injection(1, "a", "Injecting", "Planned"), finished(5, "a", &json!({}))];
        let second = |from| [sample::injection(from, "b", "Injecting", "Planned"), finished(from + 4, "b", &json!({}))];
        assert!(violated_rules([first.clone(), second(6)].concat(), true).is_empty());
        assert_eq!(violated_rules([first, second(3)].concat(), true), ["S8"]);
    }

    #[test]
    fn start_outside_of_time_window_is_violation() {
        let at = |journaled: &str| {
            let mut version = finished(1, "i", &json!({"journaledAt": journaled}));
            version.object["spec"] = json!({"startAt": "2026-01-01T00:00:10Z", "startingDeadline": "1s"});
            violated_rules(vec![version], true)
        };
        assert!(at("2026-01-01T00:00:10.900Z").is_empty());
        assert_eq!(at("2026-01-01T00:00:09Z"), ["S9"]);
        assert_eq!(at("2026-01-01T00:00:13Z"), ["S9"]);
        let mut late = finished(1, "i", &json!({"journaledAt": "2026-01-01T00:00:13Z"}));
        late.object["spec"] = json!({"startAt": "2026-01-01T00:00:10Z", "startingDeadline": "1s"});
        late.object["metadata"]["creationTimestamp"] = json!("2026-01-01T00:00:12Z");
        assert!(violated_rules(vec![late], true).is_empty(), "the injection was created after `startAt`");
    }
}
