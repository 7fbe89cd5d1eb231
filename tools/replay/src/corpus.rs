//! Compares the verdicts on the recordings of a directory with the expected ones.

use std::{collections::BTreeMap, fs, panic::resume_unwind, path::Path, thread, time::Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;

use crate::{
    recording::{EXTENSION, Recording, Verdict},
    replay::replay,
};
use soak_api::{RunState, checkpoint::RunPhase};

/// File with the IDs of the right findings of each recording. Without any error, the run must succeed.
const EXPECTED: &str = "expected.yaml";
/// Start of an item of that file that is a warning.
const WARNING: &str = "warning ";

/// Replay of one recording.
struct Case {
    name: String,
    expected: Verdict,
    live: Option<Verdict>,
    result: Result<RunState>,
}

impl Case {
    fn describe_difference(&self) -> Option<String> {
        let Self { name, expected, live, result } = self;
        let found = match result {
            Ok(status) if Verdict::of(status) == *expected => return None,
            Ok(status) => format!("{} ({})", describe(&Verdict::of(status)), status.message),
            Err(error) => format!("no verdict, because {error:#}"),
        };
        let live = live.as_ref().map_or_default(|live| format!("\n  live: {}", describe(live)));
        Some(format!("{name}: {found}\n  expected: {}{live}", describe(expected)))
    }
}

fn describe(Verdict { phase, findings, warnings }: &Verdict) -> String {
    let all: Vec<String> = findings.iter().cloned().chain(warnings.iter().map(|id| format!("{WARNING}{id}"))).collect();
    format!("{} [{}]", phase.as_str(), all.join(", "))
}

/// Prints the differences, and then the figures as JSON. Returns an error if there is a difference.
pub fn judge(directory: &Path, names: &[String]) -> Result<()> {
    let start = Instant::now();
    let cases = replay_all(directory, names)?;
    if !names.is_empty() {
        for (case, status) in cases.iter().filter_map(|case| Some((case, case.result.as_ref().ok()?))) {
            println!("{}: {}", case.name, status.message);
            for finding in status.findings.iter().chain(&status.warnings) {
                println!("  {}: {}", finding.id, finding.message);
            }
        }
    }
    let differences: Vec<String> = cases.iter().filter_map(Case::describe_difference).collect();
    for difference in &differences {
        println!("{difference}");
    }
    let seconds = (10.0 * start.elapsed().as_secs_f64()).round() / 10.0;
    println!("{}", json!({"recordings": cases.len(), "right": cases.len() - differences.len(), "seconds": seconds}));
    ensure!(differences.is_empty(), "the verdicts on {} of {} recordings are wrong", differences.len(), cases.len());
    Ok(())
}

fn replay_all(directory: &Path, names: &[String]) -> Result<Vec<Case>> {
    let path = directory.join(EXPECTED);
    let text = fs::read_to_string(&path).with_context(|| format!("failed to read {}", path.display()))?;
    let expected: BTreeMap<String, Vec<String>> = serde_yaml_ng::from_str(&text)?;
    let mut names = names.to_vec();
    if names.is_empty() {
        for entry in fs::read_dir(directory)? {
            names.extend(entry?.file_name().to_string_lossy().strip_suffix(EXTENSION).map(str::to_owned));
        }
        names.sort();
    }
    let judge = |name: &String| {
        let items = expected.get(name).with_context(|| format!("{} has no findings for {name}", path.display()))?;
        let findings: Vec<String> = items.iter().filter(|item| !item.starts_with(WARNING)).cloned().collect();
        let warnings = items.iter().filter_map(|item| item.strip_prefix(WARNING)).map(str::to_owned).collect();
        let phase = if findings.is_empty() { RunPhase::Succeeded } else { RunPhase::Failed };
        let recording = Recording::read(&directory.join(format!("{name}{EXTENSION}")))?;
        let expected = Verdict { phase, findings, warnings };
        Ok(Case { name: name.clone(), expected, result: replay(&recording), live: recording.live })
    };
    thread::scope(|scope| {
        let threads: Vec<_> = names.iter().map(|name| scope.spawn(|| judge(name))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
    })
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use chrono::TimeDelta;

    use super::*;

    fn directory() -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/recordings")
    }

    fn read(name: &str) -> Recording {
        Recording::read(&directory().join(format!("{name}{EXTENSION}"))).unwrap()
    }

    #[test]
    fn each_replay_has_expected_findings_and_equals_right_live_verdict() {
        let cases = replay_all(&directory(), &[]).unwrap();
        assert_eq!(cases.iter().filter_map(Case::describe_difference).collect::<Vec<_>>(), [""; 0]);
        // A later rule can correct a live verdict, but some must remain that show that the replay is true to the operator.
        for phase in [RunPhase::Succeeded, RunPhase::Failed] {
            assert!(
                cases.iter().any(|case| case.live.as_ref() == Some(&case.expected) && case.expected.phase == phase),
                "{phase:?}"
            );
        }
    }

    #[test]
    fn run_that_needs_more_than_recording_gets_no_verdict() {
        let error = |change: fn(&mut Recording)| {
            let mut recording = read("django-fixed");
            change(&mut recording);
            replay(&recording).unwrap_err().to_string()
        };
        let missing = error(|recording| recording.attempts.retain(|attempt| attempt.step != "burst"));
        assert!(missing.contains("needs attempt 1 of client-faults/burst"), "{missing}");
        let late = error(|recording| {
            let burst = recording.attempts.iter_mut().find(|attempt| attempt.step == "burst").unwrap();
            burst.started_at -= TimeDelta::seconds(30);
        });
        assert!(late.contains("longer than the recording before attempt 1 of client-faults/burst"), "{late}");
    }
}
