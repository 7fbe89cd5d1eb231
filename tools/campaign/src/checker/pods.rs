//! Checks pods: each step attempt has one pod (S1), which is created after its intent and not after the deletion of the run (S10).

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::{
    history::{History, Version},
    names::{step_path, text},
};

use super::{Violation, report};

/// Run attempt, cycle, phase and step.
type StepKey = (u64, u64, String, String);

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    let mut uids: BTreeMap<(String, String), BTreeSet<&str>> = BTreeMap::new();
    for pod in history.first_versions("pods").filter(|pod| owner(pod).is_some()) {
        let Some(path) = step_path(&pod.object) else { continue };
        // The label has no name of the parallel group, so add the annotation.
        let step = text(&pod.object["metadata"]["annotations"]["soak.dev/step"]);
        uids.entry((owner(pod).unwrap_or_default().to_owned(), format!("{path} {step}")))
            .or_default()
            .insert(pod.uid());
    }
    for ((_, step), uids) in uids.iter().filter(|(_, uids)| uids.len() > 1) {
        report(violations, "S1", format!("attempt {step} had {} pods: {uids:?}", uids.len()));
    }
    if history.gaps {
        return;
    }
    for run in history.runs() {
        let intents = intents(&run);
        let is_owned = |object: &&Version| owner(object) == Some(run[0].uid());
        let pods: Vec<&Version> = history.first_versions("pods").filter(is_owned).collect();
        check_intents(&pods, &intents, violations);
        // A delayed request can create the pod of a lost attempt, and the operator deletes it. The injection of such an attempt must
        // not store a journal.
        check_lost_attempts(&run, &pods, false, violations);
        let has_journal =
            |it: &&Version| it.resource == "failureinjections" && it.object["status"]["journal"][0].is_object();
        let injections: Vec<&Version> = history.versions.iter().filter(has_journal).filter(is_owned).collect();
        check_lost_attempts(&run, &injections, true, violations);
        check_deletion(&run, &intents, violations);
    }
}

/// Returns the UID of the run that controls an object.
fn owner(pod: &Version) -> Option<&str> {
    let owners = pod.object["metadata"]["ownerReferences"].as_array()?;
    owners.iter().find(|owner| owner["controller"] == true && owner["kind"] == "SoakRun")?["uid"].as_str()
}

fn step_key(pod: &Version) -> (StepKey, u64) {
    let labels = &pod.object["metadata"]["labels"];
    let label = |name: &str| text(&labels[format!("soak.dev/{name}")]);
    let step = pod.object["metadata"]["annotations"]["soak.dev/step"].as_str().unwrap_or(label("step")).to_owned();
    let number = |name: &str| label(name).parse().unwrap_or(0);
    ((number("run-attempt"), number("cycle"), label("phase").to_owned(), step), number("step-attempt"))
}

/// Returns the steps in a status.
fn steps(status: &Value) -> impl Iterator<Item = (StepKey, &Value)> {
    let section = &status["currentSection"];
    let (attempt, cycle) = (status["attempt"].as_u64().unwrap_or(0), section["cycle"].as_u64().unwrap_or(0));
    section["phases"].as_array().into_iter().flatten().flat_map(move |phase| {
        let name = text(&phase["name"]).to_owned();
        phase["steps"]
            .as_array()
            .into_iter()
            .flatten()
            .map(move |step| ((attempt, cycle, name.clone(), text(&step["name"]).to_owned()), step))
    })
}

/// Returns the revision at which the intent of each step attempt was stored, and its section.
fn intents(run: &[&Version]) -> BTreeMap<(StepKey, u64), (u64, String)> {
    let mut intents = BTreeMap::new();
    for version in run {
        let status = &version.object["status"];
        for (key, step) in steps(status) {
            let attempt = step["attempt"].as_u64().unwrap_or(0);
            if attempt > 0 {
                let section = text(&status["currentSection"]["section"]).to_owned();
                intents.entry((key, attempt)).or_insert((version.revision(), section));
            }
        }
    }
    intents
}

fn check_intents(
    pods: &[&Version],
    intents: &BTreeMap<(StepKey, u64), (u64, String)>,
    violations: &mut Vec<Violation>,
) {
    for pod in pods {
        match intents.get(&step_key(pod)) {
            Some((intent, _)) if *intent < pod.revision() => {}
            _ => report(violations, "S1", format!("pod {} was created before its intent was stored", pod.name())),
        }
    }
}

/// Checks that lost attempts created no objects. `later` also includes objects that were created after the attempt was reported as lost.
fn check_lost_attempts(run: &[&Version], objects: &[&Version], later: bool, violations: &mut Vec<Violation>) {
    let mut reported = BTreeSet::new();
    for version in run {
        for (key, step) in steps(&version.object["status"]) {
            let previous = step["previousAttempts"].as_array().into_iter().flatten();
            for previous in previous.filter(|it| it["reason"] == "AttemptLost") {
                let attempt = previous["attempt"].as_u64().unwrap_or(0);
                if !reported.insert((key.clone(), attempt)) {
                    continue;
                }
                let is_older = |object: &Version| object.revision() < version.revision();
                let is_violation =
                    |object: &&&Version| step_key(object) == (key.clone(), attempt) && (later || is_older(object));
                if let Some(object) = objects.iter().find(is_violation) {
                    let trigger = if is_older(object) { "existed" } else { "was created later" };
                    let text = format!(
                        "attempt {attempt} of {key:?} was reported as lost, but {} {} {trigger}: the step ran twice",
                        object.resource,
                        object.name()
                    );
                    report(violations, "S1", text);
                }
            }
        }
    }
}

/// Checks S10: after the deletion of a run, only steps of the cleanup start.
fn check_deletion(
    run: &[&Version],
    intents: &BTreeMap<(StepKey, u64), (u64, String)>,
    violations: &mut Vec<Violation>,
) {
    let deleting = |version: &&&Version| version.object["metadata"]["deletionTimestamp"].is_string();
    let Some(deleted) = run.iter().find(deleting).map(|version| version.revision()) else { return };
    for ((step, attempt), (revision, section)) in intents {
        if *revision > deleted && section != "Cleanup" {
            report(violations, "S10", format!("attempt {attempt} of {step:?} started after the deletion of the run"));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::sample, *};

    fn violated_rules(versions: Vec<Version>) -> Vec<&'static str> {
        let mut violations = Vec::new();
        check(&History { versions, ..History::default() }, &mut violations);
        violations.into_iter().map(|violation| violation.rule).collect()
    }

    #[test]
    fn second_pod_and_pod_without_intent_are_violations() {
        let intent = sample::run(1, sample::step("Active", 1));
        assert!(violated_rules(vec![intent.clone(), sample::pod(2, "a", 1)]).is_empty());
        assert_eq!(violated_rules(vec![intent.clone(), sample::pod(2, "a", 1), sample::pod(3, "b", 1)]), ["S1"]);
        assert_eq!(violated_rules(vec![intent, sample::pod(2, "a", 2)]), ["S1"], "attempt 2 has no intent");
    }

    #[test]
    fn object_of_lost_attempt_is_violation() {
        let mut second = sample::step("Active", 2);
        second["currentSection"]["phases"][0]["steps"][0]["previousAttempts"] =
            json!([{"attempt": 1, "reason": "AttemptLost"}]);
        let intent = sample::run(1, sample::step("Active", 1));
        assert_eq!(
            violated_rules(vec![intent.clone(), sample::pod(2, "a", 1), sample::run(3, second.clone())]),
            ["S1"]
        );
        assert!(
            violated_rules(vec![intent.clone(), sample::run(2, second.clone()), sample::pod(3, "b", 2)]).is_empty()
        );
        let late = sample::pod(3, "a", 1);
        assert!(violated_rules(vec![intent.clone(), sample::run(2, second.clone()), late.clone()]).is_empty());
        let mut late = Version { resource: "failureinjections", ..late };
        assert!(violated_rules(vec![intent.clone(), sample::run(2, second.clone()), late.clone()]).is_empty());
        late.object["status"]["journal"] = json!([{}]);
        assert_eq!(violated_rules(vec![intent, sample::run(2, second), late]), ["S1"]);
    }

    #[test]
    fn step_after_deletion_is_violation() {
        let mut deleted = sample::run(2, sample::step("Waiting", 0));
        deleted.object["metadata"]["deletionTimestamp"] = json!("2026-11-24T00:00:00Z");
        assert_eq!(violated_rules(vec![deleted.clone(), sample::run(3, sample::step("Active", 1))]), ["S10"]);
        assert!(violated_rules(vec![sample::run(1, sample::step("Active", 1)), deleted]).is_empty());
    }
}
