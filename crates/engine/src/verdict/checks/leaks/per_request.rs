//! Growth of a resource for each request of a load.

#![expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    reason = "counts and times are far below 2^53"
)]

use std::ops::Range;

use super::judge::{Finding, Judgment};
use soak_analysis::AFTER_WARM_UP;
use soak_api::checkpoint::LoadStatus;

/// Smallest growth for each request that is worth a mention.
const MIN_GROWTH: f64 = 0.01;
/// Share of the requests whose time must be known.
const MIN_KNOWN_SHARE: f64 = 0.95;

/// Returns the growth of all pods divided by the requests of the same time. It is unknown unless all pods were inspected, and one load
/// has sent all requests.
pub(super) fn growth_per_request(worst: &Finding<'_>, all: &[Finding<'_>], loads: &[LoadStatus]) -> Option<f64> {
    let [load] = loads else { return None };
    let period = last_share(worst, AFTER_WARM_UP)?;
    let middle = period.start.midpoint(period.end);
    let is_peer = |it: &&Finding<'_>| {
        it.series.resource == worst.series.resource && last_share(it, 1.0).is_some_and(|time| time.contains(&middle))
    };
    let peers: Vec<&Finding<'_>> = all.iter().filter(is_peer).collect();
    let pods = worst.inspection.usual_pods as usize;
    if pods == 0 || peers.len() < pods {
        return None;
    }
    let per_hour: f64 = peers.iter().filter(|it| it.judgment != Judgment::Clean).map(|it| it.trend.per_hour).sum();
    Some(per_hour / requests_per_hour(load, &period)?).filter(|growth| growth.is_finite() && *growth >= MIN_GROWTH)
}

/// Returns the last share of the time in which a resource was measured, in milliseconds since 1970.
fn last_share(finding: &Finding<'_>, share: f64) -> Option<Range<i64>> {
    let end = finding.series.total.series.end()?;
    Some(end - (share * finding.trend.hours * 3_600_000.0) as i64..end)
}

fn requests_per_hour(load: &LoadStatus, period: &Range<i64>) -> Option<f64> {
    let all = load.timeline.total()?;
    // A node rotates the results of a worker away during a long downtime of the operator.
    if (all.tally.requests as f64) < MIN_KNOWN_SHARE * load.totals.total().requests as f64 {
        return None;
    }
    let period = period.start.max(all.from)..period.end.min(all.until);
    let requests = load.timeline.points().iter().map(|point| {
        let overlap = point.until.min(period.end) - point.from.max(period.start);
        point.tally.requests as f64 * overlap.max(0) as f64 / (point.until - point.from).max(1) as f64
    });
    Some(requests.sum::<f64>() / (period.end - period.start) as f64 * 3_600_000.0)
}
