//! Checks S4: a cycle counts after its record is stored, and a successful run has records and pods that prove the success.

use std::collections::BTreeMap;

use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::{
    history::{History, Version},
    names::text,
    workload::BACKGROUND,
};

use super::{Violation, report};

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    if history.gaps {
        return;
    }
    for run in history.runs() {
        let records = Records::from_history(history, run[0].uid());
        for pair in run.windows(2) {
            check_counts(pair[0], pair[1], &records, violations);
        }
        for version in run.iter().filter(|version| version.object["status"]["phase"] == "Succeeded").take(1) {
            check_success(version, &records, history, violations);
        }
    }
}

/// Records of a run, by run attempt and part.
struct Records<'a>(BTreeMap<(u64, String), &'a Version>);

impl<'a> Records<'a> {
    fn from_history(history: &'a History, uid: &str) -> Self {
        let mut records = BTreeMap::new();
        for map in history.first_versions("configmaps") {
            let metadata = &map.object["metadata"];
            let label = |name: &str| text(&metadata["labels"][format!("soak.dev/{name}")]);
            // Tenants can change labels, so only the owner reference identifies the run.
            let owners = metadata["ownerReferences"].as_array().into_iter().flatten();
            if label("record").is_empty() || !owners.into_iter().any(|owner| owner["uid"] == uid) {
                continue;
            }
            let part = if label("record") == "cycle" { label("cycle").to_owned() } else { label("record").to_owned() };
            // The first record with a name is the counted one. A paused operator can store another one after the deletion of the run.
            records.entry((label("run-attempt").parse().unwrap_or(0), part)).or_insert(map);
        }
        Self(records)
    }

    /// Returns the digest and the content of a record. Returns an error if it was not stored before the revision, or is damaged.
    fn stored(&self, attempt: u64, part: &str, before: u64) -> Result<(String, Value), String> {
        let map = self
            .0
            .get(&(attempt, part.to_owned()))
            .ok_or_else(|| format!("record {part} of attempt {attempt} does not exist"))?;
        if map.revision() >= before {
            return Err(format!("record {part} of attempt {attempt} was stored too late"));
        }
        let content = text(&map.object["data"]["record.json"]);
        let digest = digest(content);
        if text(&map.object["metadata"]["annotations"]["soak.dev/digest"]) != digest {
            return Err(format!("record {part} does not match its digest"));
        }
        Ok((digest, serde_json::from_str(content).unwrap_or_default()))
    }
}

fn digest(content: &str) -> String {
    Sha256::digest(content.as_bytes()).iter().fold("sha256:".into(), |text, byte| format!("{text}{byte:02x}"))
}

fn check_counts(before: &Version, after: &Version, records: &Records<'_>, violations: &mut Vec<Violation>) {
    let attempt = |version: &Version| version.object["status"]["attempt"].as_u64().unwrap_or(0);
    let completed = |version: &Version| version.object["status"]["cycles"]["completed"].as_u64().unwrap_or(0);
    if attempt(before) != attempt(after) {
        return;
    }
    for cycle in completed(before) + 1..=completed(after) {
        match records.stored(attempt(after), &cycle.to_string(), after.revision()) {
            Err(problem) => report(violations, "S4", format!("run {} counted cycle {cycle}: {problem}", after.name())),
            Ok((digest, _)) => {
                let recent = after.object["status"]["recentCycles"].as_array().into_iter().flatten();
                let counted = recent.filter(|it| it["number"] == cycle).map(|it| text(&it["digest"])).next_back();
                if counted != Some(digest.as_str()) {
                    report(
                        violations,
                        "S4",
                        format!(
                            "run {} has digest {counted:?} for cycle {cycle}, but the record has {digest}",
                            after.name()
                        ),
                    );
                }
            }
        }
    }
    if completed(after) < completed(before) {
        report(violations, "S4", format!("run {} lost a counted cycle", after.name()));
    }
}

fn check_success(run: &Version, records: &Records<'_>, history: &History, violations: &mut Vec<Violation>) {
    let (spec, status) = (&run.object["spec"], &run.object["status"]);
    // A dry run executes no step, and stores no record.
    if spec["dryRun"] == true {
        return;
    }
    let attempt = status["attempt"].as_u64().unwrap_or(0);
    let mut parts: Vec<String> =
        (1..=status["cycles"]["completed"].as_u64().unwrap_or(0)).map(|it| it.to_string()).collect();
    parts.push("summary".into());
    for part in ["setup", "cleanup"] {
        if spec[part].as_array().is_some_and(|steps| !steps.is_empty()) {
            parts.push(part.into());
        }
    }
    for part in parts {
        match records.stored(attempt, &part, run.revision()) {
            Err(problem) => report(violations, "S4", format!("run {} succeeded: {problem}", run.name())),
            Ok((_, record)) => check_steps(run, &part, &record, history, violations),
        }
    }
}

/// Checks that each step succeeded, according to the record and the status of its pod.
fn check_steps(run: &Version, part: &str, record: &Value, history: &History, violations: &mut Vec<Violation>) {
    let phases = record["phases"].as_array().into_iter().flatten();
    for step in phases.flat_map(|phase| phase["steps"].as_array().into_iter().flatten()) {
        let name = text(&step["name"]);
        if step["state"] != "Succeeded" {
            report(
                violations,
                "S4",
                format!("run {} succeeded with step {name} of {part} in state {}", run.name(), step["state"]),
            );
        }
        let (Some(pod), false) = (step["pod"].as_str(), BACKGROUND.contains(&name)) else { continue };
        let has_succeeded = |version: &&Version| {
            let code = &version.object["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"];
            version.name() == pod && code == &Value::from(0)
        };
        if step["kind"] == "pod"
            && !history.versions.iter().filter(|it| it.resource == "pods").any(|it| has_succeeded(&it))
        {
            report(
                violations,
                "S4",
                format!("run {} counts step {name} as successful, but its pod {pod} did not succeed", run.name()),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::sample, *};

    fn record(revision: u64, owner: &str, part: &str, content: &Value) -> Version {
        let content = content.to_string();
        let digest = digest(&content);
        let mut labels = json!({"soak.dev/record": part, "soak.dev/run-attempt": "1"});
        if part == "1" {
            labels = json!({"soak.dev/record": "cycle", "soak.dev/cycle": "1", "soak.dev/run-attempt": "1"});
        }
        let metadata = json!({"name": part, "uid": format!("{part}-{owner}"), "labels": labels, "ownerReferences": [{"uid": owner}],
            "annotations": {"soak.dev/digest": digest}});
        sample::version("configmaps", revision, json!({"metadata": metadata, "data": {"record.json": content}}))
    }

    fn status(completed: u64, phase: &str) -> Value {
        let digest = record(1, "u", "1", &json!({})).object["metadata"]["annotations"]["soak.dev/digest"].clone();
        json!({"phase": phase, "attempt": 1, "cycles": {"completed": completed}, "recentCycles": [{"number": 1, "digest": digest}]})
    }

    fn violated_rules(versions: Vec<Version>) -> Vec<&'static str> {
        let mut violations = Vec::new();
        check(&History { versions, ..History::default() }, &mut violations);
        violations.into_iter().map(|violation| violation.rule).collect()
    }

    #[test]
    fn cycle_without_stored_record_is_violation() {
        let (before, after) = (sample::run(1, status(0, "Running")), sample::run(5, status(1, "Running")));
        assert!(violated_rules(vec![before.clone(), record(3, "u", "1", &json!({})), after.clone()]).is_empty());
        assert_eq!(violated_rules(vec![before.clone(), after.clone()]), ["S4"]);
        assert_eq!(violated_rules(vec![before.clone(), after.clone(), record(6, "u", "1", &json!({}))]), ["S4"]);
        let mut duplicate = record(7, "u", "1", &json!({}));
        duplicate.object["metadata"]["uid"] = json!("again");
        let history = vec![before.clone(), record(3, "u", "1", &json!({})), after.clone(), duplicate];
        assert!(violated_rules(history).is_empty(), "a paused operator can store the record again");
        assert_eq!(
            violated_rules(vec![before, record(3, "other", "1", &json!({})), after]),
            ["S4"],
            "the record belongs to another run"
        );
    }

    #[test]
    fn success_without_successful_pod_is_violation() {
        let step = json!({"name": "one", "kind": "pod", "state": "Succeeded", "pod": "pod-a"});
        let content = json!({"phases": [{"steps": [step]}]});
        let run = sample::run(9, status(0, "Succeeded"));
        let summary = record(3, "u", "summary", &content);
        assert_eq!(violated_rules(vec![summary.clone(), run.clone()]), ["S4"], "the pod did not finish");
        let mut pod = sample::pod(2, "a", 1);
        pod.object["status"] = json!({"containerStatuses": [{"state": {"terminated": {"exitCode": 0}}}]});
        assert!(violated_rules(vec![pod, summary, run]).is_empty());
    }
}
