//! Errors: an acknowledged write is lost, or is stored twice. Warning: it can't be read at once.

use super::{Claim, Place};
use crate::{
    Run,
    gaps::gap,
    words::{self, count, counted},
};
use soak_analysis::writes::Untested;
use soak_api::{
    advice,
    advice::TestOption,
    findings::{AffectedWrites, Finding, FindingKind, WriteResults},
};

const STORE_FIRST: &str =
    "respond only after the write is stored, or is in a durable queue, and with status 503 if that fails";
const ACKNOWLEDGE_LATE: &str = "acknowledge a job only after it has finished, let the queue soon deliver it again if its worker is lost, and make it safe to run twice; if the queue can lose jobs itself, enqueue unfinished ones again";
const SHARE_STATE: &str = "keep the data in a database or on a volume that all pods share and that outlasts them, and not in the memory or on the disk of one pod";
const REPEAT_SAFELY: &str = "give each write its ID before the first attempt, and let the database ignore a second one with that ID, because a statement can still be executed after its timeout";
const COMMIT_FIRST: &str = "commit before you respond, and read a client's own writes from the primary database; if the delay is intended, respond with status 202";

/// Returns the results of all writes.
pub(crate) fn results<'a>(run: &Run<'a>) -> impl Iterator<Item = &'a WriteResults> + use<'a> {
    run.summary.loads.iter().flat_map(|load| load.writes.values())
}

/// Names the fault or the phase that has affected some writes.
fn name_cause(run: &Run<'_>, writes: &AffectedWrites) -> String {
    match writes.during.as_deref() {
        Some(path) if path.contains('/') => words::title(&run.fault(path)),
        Some(phase) => format!("the {}", run.name_phase(phase)),
        None => "the steady load".into(),
    }
}

fn claim(message: String, fix: &str, writes: &AffectedWrites) -> (Claim, Place) {
    (
        Claim { subject: String::new(), message, fix: fix.into() },
        Place::during(writes.during.clone(), Some(writes.first_at)),
    )
}

pub(super) fn lost(run: &Run<'_>) -> Option<(Claim, Place)> {
    results(run).find_map(|results| {
        let title = &results.title;
        let share = |writes: &AffectedWrites| format!("{} of {} by {title}", count(writes.count), counted(results.acknowledged, "acknowledged write"));
        if let Some(writes) = results.certain_alternation() {
            let message = format!("only some pods have the data of {title}: reads of {} that were a minute old alternated between found and missing", counted(writes.count, "write"));
            return Some(claim(message, SHARE_STATE, writes));
        }
        if let Some(writes) = results.certain_wipe() {
            let message = format!("{} were gone with the old pods after {}, while newer ones could be read", share(writes), name_cause(run, writes));
            return Some(claim(message, SHARE_STATE, writes));
        }
        let writes = results.certain_losses()?;
        if results.is_job {
            let [lost, all] = [count(writes.count), counted(results.acknowledged, "job")];
            let message = format!("{lost} of {all} of {title} never finished, although later ones did; the first one was lost during {}", name_cause(run, writes));
            return Some(claim(message, ACKNOWLEDGE_LATE, writes));
        }
        Some(claim(format!("{} could never be read, the first of them from {}", share(writes), name_cause(run, writes)), STORE_FIRST, writes))
    })
}

pub(super) fn duplicated(run: &Run<'_>) -> Option<(Claim, Place)> {
    let (results, writes) = results(run).find_map(|results| Some((results, results.duplicates()?)))?;
    let message = format!(
        "{} stored {} more than once, the first one during {}",
        results.title,
        counted(writes.count, "write"),
        name_cause(run, &writes)
    );
    Some(claim(message, REPEAT_SAFELY, &writes))
}

pub(super) fn delayed(run: &Run<'_>) -> Option<(Claim, Place)> {
    // A pod that lacks a write misses it at once too.
    let mut all = results(run).filter(|results| results.certain_alternation().or(results.certain_wipe()).is_none());
    let (results, writes) = all.find_map(|results| Some((results, results.delayed.as_ref()?)))?;
    let message = format!(
        "{} of {} by {} couldn't be read right after their success, but only later",
        count(writes.count),
        counted(results.acknowledged, "write"),
        results.title
    );
    Some(claim(message, COMMIT_FIRST, writes))
}

/// Returns the gaps for writes that prove nothing, and for those that no worker has read again.
pub(crate) fn gaps(run: &Run<'_>) -> Vec<Finding> {
    let name = |is_wanted: &dyn Fn(&WriteResults) -> Option<String>| {
        let all: Vec<String> =
            results(run).filter_map(|it| Some(format!("{} ({})", it.title, is_wanted(it)?))).collect();
        (!all.is_empty()).then(|| format!("not tested: the writes of {}", all.join(", ")))
    };
    let unusable = name(&|results| match results.untested.filter(|_| results.kept == 0 && !results.is_job)? {
        Untested::Rejected(status) => Some(format!("they get status {status}")),
        Untested::Unreadable => Some("no read returns them".into()),
    });
    let fix = if run.is_test() {
        run.word(advice![
            "name a write that works with ",
            TestOption::Write,
            " and ",
            TestOption::Body,
            ", or its parent with ",
            TestOption::Parameter
        ])
    } else {
        "correct the url, the body or the readPath of the write".into()
    };
    let expiring = name(&|results| {
        (results.expired > 0 && results.certain_alternation().is_none())
            .then(|| "some disappear without a fault, which would hide a loss".into())
    });
    let has_lost_worker = run.summary.loads.iter().any(|load| load.lost_workers > 0 && !load.writes.is_empty());
    let forgotten = has_lost_worker
        .then(|| "not tested: the last writes of a pod of the load (because it was replaced)".to_owned());
    let all = [
        ("writes", unusable, fix),
        (
            "expiring-writes",
            expiring,
            "if nothing deletes them on purpose, find out why; otherwise, test a write whose items stay".into(),
        ),
        ("forgotten-writes", forgotten, run.word(crate::advice::repeat_without_cause())),
    ];
    all.into_iter()
        .filter_map(|(subject, message, fix)| Some(gap(FindingKind::NotTested, subject, message?, fix)))
        .chain(unfinished_jobs(run))
        .collect()
}

/// Returns the gap for jobs of which not even the first ones have finished. Nothing has then shown that the queue worker works.
fn unfinished_jobs(run: &Run<'_>) -> Option<Finding> {
    let (WriteResults { title, .. }, untested) =
        results(run).filter(|it| it.is_job && it.kept == 0).find_map(|it| Some((it, it.untested?)))?;
    let message = match untested {
        Untested::Rejected(status) => format!("no job was tested, because {title} gets status {status}"),
        Untested::Unreadable => {
            format!("no job of {title} has finished within a minute, or its read lacks the expected text")
        }
    };
    let fix = if run.is_test() {
        run.word(advice!["send one such request by hand, and compare the read of its job with ", TestOption::Until])
    } else {
        "correct the url, the body, the readPath or until of the write".into()
    };
    Some(gap(FindingKind::Incomplete, "jobs", message, fix))
}
