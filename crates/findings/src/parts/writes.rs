//! Row for the writes that a test reads back.

use super::Mark;
use crate::{
    Run,
    rules::wrong_writes::results,
    words::{count, counted},
};
use soak_api::findings::WriteResults;

fn sum(run: &Run<'_>, figure: impl Fn(&WriteResults) -> u64) -> u64 {
    results(run).map(figure).fold(0, u64::saturating_add)
}

/// Returns the mark and the result if no finding comes from the writes. They count only those that could have shown a loss.
pub(super) fn describe(run: &Run<'_>) -> (Mark, String) {
    let is_wrong = |it: &WriteResults| {
        it.certain_losses().or(it.certain_wipe()).or(it.certain_alternation()).or(it.duplicates().as_ref()).is_some()
    };
    if results(run).any(is_wrong) {
        return super::describe_uncounted(run, "lost or stored twice");
    }
    let is_telling = |it: &WriteResults| it.kept > 0 && it.expired == 0;
    let kept = sum(run, |it| if is_telling(it) { it.kept } else { 0 });
    if kept == 0 {
        return (Mark::Skipped, "none could show a loss".into());
    }
    let acknowledged = sum(run, |it| if is_telling(it) { it.acknowledged } else { 0 });
    if results(run).all(|it| it.is_job) {
        return (Mark::Ok, format!("{} of {} finished, and none was lost", count(kept), counted(acknowledged, "job")));
    }
    let duplicates = if results(run).filter(|it| is_telling(it)).all(WriteResults::can_show_duplicates) {
        ", none twice"
    } else {
        ", but no list showed whether twice"
    };
    (Mark::Ok, format!("{} of {} still existed at their last read{duplicates}", count(kept), count(acknowledged)))
}

/// Says what remains of the writes.
pub(super) fn describe_rest(run: &Run<'_>) -> String {
    match sum(run, |it| it.acknowledged.saturating_sub(it.removed)) {
        0 => "no item of the test remains".into(),
        rest => format!("the service keeps {} of the test", counted(rest, "item")),
    }
}
