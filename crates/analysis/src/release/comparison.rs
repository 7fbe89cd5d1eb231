//! Decides whether an operation responds as it did before.
//!
//! A figure of the release counts with the best value that its samples allow, and one of the old version with the worst. So few samples
//! prove nothing, and the number of operations hardly adds false alarms.

use super::{Allowance, Kind, Operation, Shape, operation::Rank};
use crate::{Verdict, load::cause};

/// Number of requests that an operation needs in each period.
pub const MIN_REQUESTS: u64 = 20;
/// Distance of the bounds of a figure from its value, in standard errors.
const Z: f64 = 4.0;
/// Allowed increase of the share of worse statuses.
const STATUSES: Allowance = Allowance { share: 0.2, difference: 0.01 };
/// Quantiles of the latency, with their allowed increase in seconds.
const LATENCIES: [(f64, Allowance); 2] =
    [(0.5, Allowance { share: 0.2, difference: 0.005 }), (0.95, Allowance { share: 0.2, difference: 0.05 })];

/// Way in which an operation has become worse.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// A share of the requests has a worse status, or fails with a cause.
    Status {
        old: String,
        new: String,
        share: f64,
    },
    Missing {
        path: String,
    },
    /// A value has another type. The path of the whole body is empty.
    Type {
        path: String,
        old: Kind,
        new: Kind,
    },
    /// A quantile of the latency has risen. The values are seconds, with one for each old period.
    Latency {
        quantile: f64,
        old: Vec<f64>,
        new: f64,
    },
}

/// Reason why an operation wasn't compared in full.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Gap {
    FailsWithBoth,
    /// The old version has the new status too when it returns, as after a token has expired.
    Drifts,
    FewRequests,
    FewBodies,
}

/// Result for one operation.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Comparison {
    pub regressions: Vec<Change>,
    /// Change that the rollback hasn't ended, or that is within the noise of the old periods.
    pub undecided: Option<Change>,
    pub gap: Option<Gap>,
    /// Whether the operation only fails with the old version.
    pub is_fixed: bool,
}

impl Comparison {
    /// Returns whether both versions have done the same work, so that their latencies are comparable.
    pub fn has_same_statuses(&self) -> bool {
        let is_status = |change: &Change| matches!(change, Change::Status { .. });
        !self.is_fixed
            && !matches!(self.gap, Some(Gap::FailsWithBoth | Gap::Drifts))
            && !self.regressions.iter().chain(&self.undecided).any(is_status)
    }

    /// Returns whether the operation is known to work with the release.
    pub const fn is_proof(&self) -> bool {
        matches!(self.gap, None | Some(Gap::FewBodies))
    }

    /// Compares only the latencies.
    pub fn for_latencies(new: &Operation, old: &[&Operation]) -> Self {
        let mut result = Self::default();
        for (quantile, allowance) in LATENCIES {
            let bound = |period: &Operation, side: f64| {
                let latencies = &period.tally.succeeded;
                let shifted = quantile + side * Z * (quantile * (1.0 - quantile) / latencies.count() as f64).sqrt();
                if 0.0 < shifted && shifted < 1.0 { latencies.quantile(shifted) } else { None }
            };
            let highs: Option<Vec<f64>> = old.iter().map(|period| bound(period, 1.0)).collect();
            let (Some(low), Some(highs)) = (bound(new, -1.0), highs) else { continue };
            let value = |period: &Operation| bound(period, 0.0).unwrap_or_default();
            let change =
                Change::Latency { quantile, old: old.iter().map(|period| value(period)).collect(), new: value(new) };
            match allowance.judge(low, &highs) {
                Verdict::Failed => return Self { regressions: vec![change], ..Self::default() },
                Verdict::Inconclusive => _ = result.undecided.get_or_insert(change),
                Verdict::Passed => {}
            }
        }
        result
    }
}

/// Compares an operation of a release with the periods of the old version, of which the first one was before the release. An operation
/// `is_steady` if its statuses don't depend on the requests before, as they do with a counter or with writes.
pub fn compare(new: &Operation, old: &[&Operation], is_steady: bool) -> Comparison {
    let with_gap = |gap| Comparison { gap: Some(gap), ..Comparison::default() };
    let [first, later @ ..] = old else { return with_gap(Gap::FewRequests) };
    if old.iter().chain([&new]).any(|period| period.tally.requests < MIN_REQUESTS) {
        return with_gap(Gap::FewRequests);
    }
    let worse = |period: &Operation, others: &[&Operation]| find_worse_status(period, others, is_steady);
    if let Some(change) = worse(new, old) {
        return Comparison { regressions: vec![change], ..Comparison::default() };
    }
    if is_steady
        && let Some(change) = later.iter().find_map(|period| worse(period, &[first]))
        && !is_denial(&change)
    {
        return Comparison { undecided: Some(change), ..Comparison::default() };
    }
    if worse(new, &[first]).is_some() {
        return with_gap(Gap::Drifts);
    }
    let still_fails = new.fails() || new.tally.causes.keys().any(|cause| first.usually_fails_with(cause));
    // A rejection is faster than the work that it replaces.
    let alike: Vec<&Operation> = old.iter().copied().filter(|period| worse(period, &[new]).is_none()).collect();
    let mut result = if alike.is_empty() { Comparison::default() } else { Comparison::for_latencies(new, &alike) };
    let mut shape = Shape::default();
    for period in old {
        shape.merge(&period.responses.shape);
    }
    if shape.has_json() {
        result.regressions.splice(..0, shape.find_changes(&new.responses.shape));
        result.gap = (!shape.is_comparable_with(&new.responses.shape)).then_some(Gap::FewBodies);
    }
    result.is_fixed = first.fails() && !still_fails;
    if still_fails {
        result.gap = Some(if first.fails() { Gap::FailsWithBoth } else { Gap::Drifts });
    }
    result
}

/// Returns the status that a period has more often than all others, in place of a better one.
fn find_worse_status(period: &Operation, others: &[&Operation], is_steady: bool) -> Option<Change> {
    let is_worse = |rank: &Rank| {
        let highs: Vec<f64> = others.iter().map(|other| share_bound(other, *rank, 1.0)).collect();
        // Other data can explain a part of the redirects and rejections, but not most of them.
        let served = 1.0 - highs.iter().copied().fold(0.0, f64::max);
        let difference = if is_steady || *rank == Rank::Failed { 0.0 } else { served / 2.0 };
        let allowance = Allowance { difference: STATUSES.difference.max(difference), ..STATUSES };
        allowance.judge(share_bound(period, *rank, -1.0), &highs) == Verdict::Failed
    };
    let rank = [Rank::Failed, Rank::Rejected, Rank::Redirected].into_iter().find(is_worse)?;
    let (new, count) = period.usual_outcome(|it| it == rank).or_else(|| period.usual_outcome(|it| it > rank))?;
    let (old, _) = others.first()?.usual_outcome(|it| it < rank)?;
    Some(Change::Status {
        old: old.to_owned(),
        new: new.to_owned(),
        share: count as f64 / period.tally.requests as f64,
    })
}

/// Returns the lower or the upper bound of the share of requests with a rank or a worse one (Wilson 1927, JASA 22, 209-212).
fn share_bound(period: &Operation, rank: Rank, side: f64) -> f64 {
    let all = period.tally.requests as f64;
    let count = (period.count_from(rank) as f64).min(all);
    (count + Z * Z / 2.0 + side * Z * (count * (all - count) / all + Z * Z / 4.0).sqrt()) / (all + Z * Z)
}

/// Returns whether a change is that of a token which has expired.
fn is_denial(change: &Change) -> bool {
    let Change::Status { new, .. } = change else { return false };
    matches!(cause::to_status(new), Some(401 | 403)) || matches!(cause::to_grpc_code(new), Some(7 | 16))
}
