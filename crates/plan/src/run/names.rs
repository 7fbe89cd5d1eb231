//! Names of the objects that step attempts create. Each attempt has a unique name that doesn't change.

use std::fmt::Write;

use sha2::{Digest, Sha256};

use crate::StepKey;
use soak_api::{
    RunState,
    checkpoint::{SectionKind, TrackedObject},
};

/// Maximum length of a pod name that is also a host name.
const MAX_NAME_LENGTH: usize = 63;
/// Maximum length of each readable part of a name.
const MAX_READABLE_LENGTH: usize = 18;

/// Returns the name of the pod, Job or unnamed object of a step attempt.
///
/// The name starts with readable parts. A 40-bit hash of all coordinates and the UID of the run makes it unique.
pub fn attempt_name(run: &str, run_uid: &str, key: &StepKey) -> String {
    name_with_marker(run, run_uid, key, 'c')
}

/// Returns the name for a key. `marker` is the letter before its cycle.
fn name_with_marker(run: &str, run_uid: &str, key: &StepKey, marker: char) -> String {
    let StepKey { run_attempt, section, cycle, phase, step, attempt } = key;
    let mut hash = Sha256::new();
    for part in [
        run_uid,
        &run_attempt.to_string(),
        &format!("{section:?}"),
        &cycle.to_string(),
        phase,
        step,
        &attempt.to_string(),
    ] {
        hash.update(part.as_bytes());
        hash.update([0]);
    }
    if soak_api::test_switches::is_disabled("deterministic-names") {
        // Uses another name after each restart of the operator.
        hash.update(std::process::id().to_be_bytes());
    }
    let mut name = String::new();
    for part in [run, step] {
        let part: String = part
            .chars()
            .map(|c| if c.is_ascii_lowercase() || c.is_ascii_digit() { c } else { '-' })
            .take(MAX_READABLE_LENGTH)
            .collect();
        let part = part.trim_matches('-');
        if !part.is_empty() {
            let _ = write!(name, "{part}-");
        }
    }
    let _ = write!(name, "{marker}{cycle}-");
    name += &hex::encode(&hash.finalize()[..5]);
    debug_assert!(name.len() <= MAX_NAME_LENGTH);
    if name.starts_with(|c: char| c.is_ascii_digit()) { format!("r{name}") } else { name }
}

/// Returns the name of the pod of a worker, which is unique like that of a step attempt.
pub fn worker_name(run: &str, run_uid: &str, run_attempt: u32, load: &str, number: u32) -> String {
    // No phase has an empty name, so no step has the same key.
    let (section, phase) = (SectionKind::Cycle, String::new());
    let key = StepKey { run_attempt, section, cycle: number, phase, step: load.into(), attempt: 0 };
    name_with_marker(run, run_uid, &key, 'w')
}

/// Returns the text that identifies a tracked object in observations and messages.
pub fn object_key(object: &TrackedObject) -> String {
    let TrackedObject {
        api_version,
        kind,
        namespace,
        name,
        cluster,
        cluster_id,
        secret,
        delete_after: _,
        deletion_requested_at: _,
        deleted_by_step: _,
    } = object;
    let location = match (cluster.as_str(), secret.as_str()) {
        ("", _) => String::new(),
        (cluster, "") => format!(" on {cluster}"),
        // Later, another cluster can have the same name.
        (cluster, _) => format!(" on {cluster} ({cluster_id})"),
    };
    format!("{api_version} {kind} {namespace}/{name}{location}")
}

/// Returns whether an object was created in a later run attempt or cycle than a status contains. The status is then outdated, so the object
/// must not be deleted. `cycle` is `None` for objects outside of cycles.
pub fn is_newer_than_status(status: &RunState, attempt: u32, cycle: Option<u32>) -> bool {
    let reached = status.current_section.as_ref().map_or(0, |section| section.cycle).max(status.cycles.completed);
    // A terminating run starts no further cycle. Its last cycle is not counted if the record can't be stored.
    let reached = if status.termination.is_some() { u32::MAX } else { reached };
    (attempt, cycle.unwrap_or(0)) > (status.attempt, reached)
}

#[cfg(test)]
mod tests {
    use super::*;
    use soak_api::checkpoint::SectionKind;

    #[test]
    fn uncounted_cycle_of_terminating_run_is_not_newer_than_status() {
        let mut status = RunState { attempt: 1, ..RunState::default() };
        assert!(is_newer_than_status(&status, 1, Some(1)));
        let (reason, message, at) = Default::default();
        status.termination =
            Some(soak_api::checkpoint::Termination { reason, message, cause: soak_api::checkpoint::Cause::Other, at });
        assert!(!is_newer_than_status(&status, 1, Some(1)));
        assert!(is_newer_than_status(&status, 2, Some(1)));
    }

    fn key(step: &str, cycle: u32, attempt: u32) -> StepKey {
        StepKey {
            run_attempt: 1,
            section: SectionKind::Cycle,
            cycle,
            phase: "activation".into(),
            step: step.into(),
            attempt,
        }
    }

    #[test]
    fn attempt_names_are_unique_dns_labels() {
        let names = [
            attempt_name("switchover", "uid-1", &key("load", 1, 1)),
            attempt_name("switchover", "uid-2", &key("load", 1, 1)),
            attempt_name("switchover", "uid-1", &key("load", 2, 1)),
            attempt_name("switchover", "uid-1", &key("load", 1, 2)),
            attempt_name("switchover", "uid-1", &key("group/load", 1, 1)),
            attempt_name(&"very.long.run.name".repeat(10), "uid-1", &key(&"x".repeat(40), 1_000_000, 1)),
        ];
        for (index, name) in names.iter().enumerate() {
            assert!(name.len() <= MAX_NAME_LENGTH, "{name}");
            assert!(name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-'), "{name}");
            assert!(!names[..index].contains(name));
        }
        assert_eq!(names[0], attempt_name("switchover", "uid-1", &key("load", 1, 1)));
    }
}
