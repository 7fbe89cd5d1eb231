//! Warning: the number of files rises in each third of the time, and stays as it is without requests.

use super::Claim;
use crate::{Run, words};
use soak_api::{
    findings::{Files, Finding, Lifecycle},
    format,
};

/// Smallest rise, and the shortest time for it.
const MIN_FILES: f64 = 200.0;
const MIN_SECONDS: f64 = 120.0;
/// Share of the rise that each third needs. Requests that fail during a fault may leave no file.
const MIN_SHARE: f64 = 0.05;
/// Share of the usual rate from which a change without requests shows a timer or a cleanup.
const MAX_QUIET_SHARE: f64 = 0.25;
const MIN_QUIET_SECONDS: f64 = 8.0;

pub(super) fn check(run: &Run<'_>, lifecycle: &Lifecycle) -> Option<Claim> {
    // A cleanup can still start.
    if !run.is_judged() || run.summary.loads.is_empty() {
        return None;
    }
    let files = lifecycle.files.as_ref()?;
    let per_second = find_steady_rate(files)?;
    let quiet_change = f64::from(files.quiet_change).abs();
    if files.quiet_seconds >= MIN_QUIET_SECONDS && quiet_change > MAX_QUIET_SHARE * per_second * files.quiet_seconds {
        return None;
    }
    let (directory, size) = (&files.directory, f64::from(files.bytes_per_file));
    let consequence = match files.limit {
        _ if files.bytes_per_file == 0 => "they use up the inodes of the disk".into(),
        Some(limit) => {
            let hours = (limit / size - f64::from(files.count)).max(0.0) / per_second / 3_600.0;
            format!("the pod {}", words::time_to_limit(limit, hours))
        }
        None => format!("they take {} of the node's disk per day", format::bytes(86_400.0 * per_second * size)),
    };
    let per_minute = format::number((60.0 * per_second).round());
    Some(Claim {
        subject: words::name_site(directory.trim_start_matches('/')),
        message: format!(
            "the requests leave {per_minute} files per minute in {directory}; at this load, {consequence}"
        ),
        fix: format!("delete each file in {directory} when its request ends, on errors too"),
    })
}

/// Returns the number of new files per second.
fn find_steady_rate(Files { lowest_counts, count, seconds, .. }: &Files) -> Option<f64> {
    let last = lowest_counts.len().checked_sub(1)?;
    let marks = [0, last / 3, 2 * last / 3, last].map(|index| f64::from(lowest_counts[index]));
    let rise = marks[3] - marks[0];
    let is_steady = marks.windows(2).all(|pair| pair[1] - pair[0] >= MIN_SHARE * rise);
    (is_steady && rise >= MIN_FILES && *seconds >= MIN_SECONDS)
        .then(|| (f64::from(*count).max(marks[3]) - marks[0]) / seconds)
}

/// Returns the gap for a directory that the inspector has left out.
pub(crate) fn gap(lifecycle: &Lifecycle) -> Option<Finding> {
    let directory = lifecycle.crowded_directory.as_ref()?;
    let part = format!("files that pile up (because {directory} has too many to count)");
    Some(Finding { fix: "check whether the files there are still needed".into(), ..words::not_tested(&part) })
}
