//! The check `release/responses`: each operation must respond as it did before.

use std::collections::BTreeMap;

use super::sentences::{describe_change, describe_gap, list};
use soak_analysis::release::{self, Change, Comparison, Gap, Operation};
use soak_api::{
    RunState,
    checkpoint::{
        CheckResult, CheckStatus, ComparedOperation, Evidence, LoadStatus, OperationFigures, Outcome, ReleaseEvidence,
    },
    spec::load::GeneratorKind,
};
use soak_plan::{Plan, run::ReleasePlan};

/// Title of the sum of the operations.
const ALL: &str = "all operations";

/// One operation with its result.
struct Row {
    title: String,
    new: Operation,
    old: Vec<Operation>,
    comparison: Comparison,
    /// Regressions that the spec accepts. The comparison no longer has them.
    accepted: Vec<Change>,
    /// Whether the latencies say something about the release.
    has_same_work: bool,
}

impl Row {
    fn new(release: &ReleasePlan, load: &str, name: &str, periods: &BTreeMap<String, Operation>) -> Self {
        let operation = release.operation(load, name);
        let period = |phase: &String| periods.get(phase).cloned().unwrap_or_default();
        let (new, old): (_, Vec<_>) = (period(&release.phase), release.old_phases.iter().map(period).collect());
        let mut comparison = release::compare(&new, &old.iter().collect::<Vec<_>>(), operation.is_steady);
        let is_intended = release.accepts(&operation);
        let has_same_work = comparison.has_same_statuses() && !is_intended;
        let is_accepted = |change: &mut Change| match change {
            Change::Missing { path } | Change::Type { path, .. } => {
                is_intended || release.accepts_field(&operation, path)
            }
            Change::Status { .. } | Change::Latency { .. } => is_intended,
        };
        let mut accepted: Vec<Change> = comparison.regressions.extract_if(.., is_accepted).collect();
        accepted.extend(comparison.undecided.take_if(is_accepted));
        Self { title: operation.title, new, old, comparison, accepted, has_same_work }
    }

    /// Returns the row of the latencies of all operations together. Each alone can have too few requests.
    fn sum(rows: &[Self], periods: usize) -> Self {
        let alike = || rows.iter().filter(|row| row.has_same_work);
        let new = Operation::sum(alike().map(|row| &row.new));
        let old: Vec<Operation> =
            (0..periods).map(|index| Operation::sum(alike().map(|row| &row.old[index]))).collect();
        let comparison = Comparison::for_latencies(&new, &old.iter().collect::<Vec<_>>());
        Self { title: ALL.into(), new, old, comparison, accepted: Vec::new(), has_same_work: true }
    }

    fn forget_latencies(&mut self) {
        self.comparison.regressions.retain(|change| !is_latency(change));
        self.comparison.undecided.take_if(|change| is_latency(change));
    }

    fn is_proof(&self) -> bool {
        self.comparison.is_proof() && !self.accepted.iter().any(|change| matches!(change, Change::Status { .. }))
    }

    fn to_evidence(&self) -> ComparedOperation {
        let Comparison { regressions, undecided, gap, is_fixed } = &self.comparison;
        let describe = |changes: &[Change]| list(&changes.iter().map(describe_change).collect::<Vec<_>>());
        let result = match (undecided, gap) {
            _ if !regressions.is_empty() => describe(regressions),
            (Some(undecided), _) => format!("unclear: {}", describe_change(undecided)),
            _ if !self.accepted.is_empty() => format!("accepted: {}", describe(&self.accepted)),
            (None, Some(gap)) => describe_gap(*gap),
            (None, None) => if *is_fixed { "fixed" } else { "as before" }.to_owned(),
        };
        ComparedOperation {
            title: self.title.clone(),
            old: figures(&Operation::sum(&self.old)),
            new: figures(&self.new),
            result,
        }
    }
}

const fn is_latency(change: &Change) -> bool {
    matches!(change, Change::Latency { .. })
}

fn figures(operation: &Operation) -> OperationFigures {
    let mut outcomes = BTreeMap::new();
    operation.outcomes().for_each(|(outcome, count)| soak_analysis::load::add_cause(&mut outcomes, outcome, count));
    let [p50_seconds, p95_seconds] = [0.5, 0.95].map(|quantile| operation.tally.succeeded.quantile(quantile));
    OperationFigures { outcomes, p50_seconds, p95_seconds, bodies: operation.responses.shape.bodies() }
}

/// Returns the result of the check, and the operations that the release fixes. Returns `None` if the run has no load to compare.
/// `names` are those of both versions, and `scaling` says why the latencies aren't comparable.
pub(super) fn evaluate(
    plan: &Plan,
    release: &ReleasePlan,
    status: &RunState,
    names: Option<(String, String)>,
    scaling: Option<&str>,
) -> Option<(CheckResult, Option<String>)> {
    plan.run_loads.first()?;
    let loads: Vec<&LoadStatus> = status.loads.iter().filter(|load| plan.release_of(&load.name).is_some()).collect();
    let mut rows = Vec::new();
    for load in &loads {
        let operations = load.operations.iter().flat_map(|operations| &operations.periods);
        rows.extend(operations.map(|(name, periods)| Row::new(release, &load.name, name, periods)));
    }
    let (count, proofs) = (rows.len(), rows.iter().filter(|row| row.is_proof()).count());
    let is_slower = |row: &Row| row.comparison.regressions.iter().chain(&row.comparison.undecided).any(is_latency);
    if count > 1 && !rows.iter().any(is_slower) {
        let sum = Row::sum(&rows, release.old_phases.len());
        rows.extend(Some(sum).filter(is_slower));
    }
    if scaling.is_some() {
        rows.iter_mut().for_each(Row::forget_latencies);
    }
    let mut regressions: Vec<(&Row, &Change)> =
        rows.iter().flat_map(|row| row.comparison.regressions.iter().map(move |change| (row, change))).collect();
    regressions.sort_by_key(|(_, change)| is_latency(change));
    let breaks_responses = regressions.first().is_some_and(|(_, change)| !is_latency(change));
    let (new, old) =
        names.unwrap_or_else(|| (format!("the period {}", release.phase), release.old_phases.join(" and ")));
    let (outcome, message) = if !regressions.is_empty() {
        let changes = describe_all(regressions);
        let verb = if breaks_responses { "responds differently" } else { "is slower" };
        (Outcome::Failed, format!("{new} {verb} than {old}: {changes}"))
    } else if let Some(obstacle) = find_obstacle(&rows, proofs).or_else(|| scaling.map(str::to_owned)) {
        (Outcome::Inconclusive, obstacle)
    } else {
        (Outcome::Succeeded, format!("{new} responds no worse than {old}, for {proofs} of {count} operations"))
    };
    let fixed: Vec<&str> = rows.iter().filter(|row| row.comparison.is_fixed).map(|row| row.title.as_str()).collect();
    let fixed = (!fixed.is_empty()).then(|| list(&fixed));
    let evidence = ReleaseEvidence {
        operations: rows.iter().map(Row::to_evidence).collect(),
        breaks_responses,
        remarks: fixed
            .iter()
            .map(|fixed| format!("the release fixes {fixed}"))
            .chain(remarks(release, &loads, &rows))
            .collect(),
        gaps: gaps(&loads, &rows),
    };
    let status = CheckStatus { name: "release/responses".into(), outcome, message };
    Some((CheckResult { status, evidence: Evidence { release: Some(evidence.into()), ..Evidence::default() } }, fixed))
}

/// Describes changes. Operations with the same one are named together.
fn describe_all<'a>(changes: impl IntoIterator<Item = (&'a Row, &'a Change)>) -> String {
    let mut groups: Vec<(String, Vec<&str>)> = Vec::new();
    for (row, change) in changes {
        let description = describe_change(change);
        match groups.iter_mut().find(|(known, _)| *known == description) {
            Some((_, titles)) => titles.push(&row.title),
            None => groups.push((description, vec![&row.title])),
        }
    }
    list(&groups.iter().map(|(description, titles)| format!("{}: {description}", list(titles))).collect::<Vec<_>>())
}

/// Returns why the operations prove too little for a success.
fn find_obstacle(rows: &[Row], proofs: usize) -> Option<String> {
    if let Some((row, undecided)) = rows.iter().find_map(|row| Some((row, row.comparison.undecided.as_ref()?))) {
        let cause = match undecided {
            Change::Latency { old, new, .. } if old.last() <= old.first() || old.last() < Some(&(new / 2.0)) => {
                "the periods of the old version differ too much to decide, so measure for longer"
            }
            _ => "the old version hasn't recovered after the rollback",
        };
        return Some(format!("{cause}: {}", describe_all([(row, undecided)])));
    }
    (proofs == 0).then(|| match rows.iter().filter_map(|row| row.comparison.gap).min() {
        Some(gap) => format!("no operation is known to work with the release, because of {}; check the paths, the credentials and the rate", describe_gap(gap)),
        None => "no operation is known to work with the release".to_owned(),
    })
}

fn remarks(release: &ReleasePlan, loads: &[&LoadStatus], rows: &[Row]) -> Vec<String> {
    let (mut titles, mut errors) = (Vec::new(), 0_u64);
    for load in loads {
        for (name, count) in load.operations.iter().flat_map(|operations| &operations.excused) {
            titles.push(release.operation(&load.name, name).title);
            errors = errors.saturating_add(*count);
        }
    }
    let accepted = describe_all(rows.iter().flat_map(|row| row.accepted.iter().map(move |change| (row, change))));
    let excused = (errors > 0).then(|| {
        format!(
            "the errors of {} that are older than the release or accepted don't count ({errors} in all)",
            list(&titles)
        )
    });
    excused.into_iter().chain((!accepted.is_empty()).then(|| format!("accepted changes: {accepted}"))).collect()
}

fn gaps(loads: &[&LoadStatus], rows: &[Row]) -> Vec<String> {
    let mut titles = BTreeMap::<Gap, Vec<&str>>::new();
    for (gap, row) in rows.iter().filter_map(|row| Some((row.comparison.gap?, row))) {
        titles.entry(gap).or_default().push(&row.title);
    }
    let of_operations =
        titles.iter().map(|(gap, titles)| format!("{} (because of {})", list(titles), describe_gap(*gap)));
    let without_shapes = loads.iter().filter(|load| load.generator != GeneratorKind::Http);
    let of_loads = without_shapes.map(|load| {
        format!("the shapes of the responses to load {} (because {} reports none)", load.name, load.generator)
    });
    of_operations.chain(of_loads).collect()
}
