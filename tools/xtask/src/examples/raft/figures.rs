//! Figures from the records of the runs.

use serde_json::{Value, json};

use super::{Outcome, PLANTED, SOAK_RUN};
use crate::examples::example::{self, FinishedRun};

/// Returns the last line of the output.
pub fn summarize(outcomes: &[Outcome], faults_left: usize) -> Value {
    let runs = || outcomes.iter().map(|outcome| &outcome.run);
    let values = |output: &'static str| runs().flat_map(move |run| run.output_values(output));
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "counts of writes")]
    let sum = |output| values(output).sum::<f64>() as u64;
    let maximum = |output| values(output).reduce(f64::max);
    let scenarios = || outcomes.iter().filter(|it| it.run.name != SOAK_RUN);
    let histories = runs().filter(|run| run.name != PLANTED).flat_map(FinishedRun::steps);
    let histories = histories.filter(|step| step["name"] == "linearizable" && step["startedAt"].is_string());
    let succeeded = outcomes.iter().all(|it| it.problem.is_none()) && faults_left == 0;
    json!({
        "verdict": if succeeded { "Succeeded" } else { "Failed" },
        "scenarios": scenarios().count(),
        "scenariosPassed": scenarios().filter(|it| it.problem.is_none()).count(),
        "soakCycles": runs().filter(|run| run.name == SOAK_RUN).map(|run| run.records.len()).sum::<usize>(),
        "keysVerified": sum("keysVerified"),
        "lostWrites": sum("lostWrites"),
        "inventedWrites": sum("inventedWrites"),
        "reorderedWrites": sum("reorderedWrites"),
        "linearizable": histories.map(|step| step["outputs"]["linearizable"] == true).reduce(|all, one| all && one),
        "plantedViolationFound": outcomes.iter().find(|it| it.run.name == PLANTED).map(|it| it.problem.is_none()),
        "reelectionSecondsMax": maximum("reelectionSeconds"),
        "writeGapSecondsMax": runs().flat_map(write_gaps).reduce(f64::max),
        "catchUpSecondsMax": maximum("catchUpSeconds"),
        "faultsInjected": runs().flat_map(FinishedRun::steps).filter(|it| !it["outputs"]["fault"].is_null()).count(),
        "faultsLeft": faults_left,
    })
}

/// Returns the longest times without an acknowledged write in seconds, unless the run removes the quorum on purpose.
fn write_gaps(run: &FinishedRun) -> impl Iterator<Item = f64> {
    let keeps_quorum = run.output_values("outageSeconds").next().is_none();
    let loads = example::steps(&run.records).filter(move |step| keeps_quorum && step["name"] == "load");
    loads.filter_map(|step| Some(step["outputs"]["longestGapMilliseconds"].as_f64()? / 1000.0))
}
