//! Decides which rises are residues, and describes them.

use std::{cmp::Reverse, collections::BTreeSet};

use super::{
    super::{
        describe::describe_place,
        judge::{NEAR_STEPS, smallest_leak},
    },
    caches, calm_time, min_calm_seconds, releases,
};
use soak_api::{
    checkpoint::{EndedFault, Inspection, Ledger, Residue, ResidueEvidence, Residues, Resource, Rise, RisenSite},
    format,
    spec::monitor::PodLeaksMonitor,
};

/// Number of consecutive rises that make a residue. Pools fill in the first ones.
pub(super) const REPETITIONS: u32 = 3;
/// Share of the earlier rises that the later ones must reach. Those of a pool shrink faster.
const SIMILAR: f64 = 0.6;
/// Share of a residue below which the growth from ordinary requests is called none.
const NEGLIGIBLE: f64 = 0.05;
/// Maximum number of residues in the evidence of a check.
const MAX_EVIDENCE: usize = 16;

/// Residue with the ledger that it comes from.
pub(in super::super) struct Found<'a> {
    pub(in super::super) ledger: &'a Ledger,
    pub(in super::super) evidence: ResidueEvidence,
    residue: &'a Residue,
}

/// Returns whether a resource has risen in a way that a calm time could prove to be a residue.
pub(in super::super) fn has_suspect(ledger: &Ledger) -> bool {
    ledger.resource != Resource::Memory
        && ledger.residues.iter().any(|residue| find_amount(residue, 0.0, false).is_some())
}

/// Returns whether a suspected residue has not had the calm time that proves it or rules it out.
pub(in super::super) fn needs_calm_time(ledger: &Ledger, monitor: &PodLeaksMonitor) -> bool {
    let has_had_it = |residue: &Residue| {
        residue.kept_seconds >= calm_time(monitor).as_seconds_f64() && residue.calm.seconds >= min_calm_seconds(monitor)
    };
    ledger.resource != Resource::Memory
        && ledger.residues.iter().any(|residue| find_amount(residue, 0.0, false).is_some() && !has_had_it(residue))
}

/// Returns whether a fault has left something each time since its `first` occurrence, and more such rises would make that a finding.
pub(super) fn has_risen(ledger: &Ledger, first: &EndedFault, inspection: &Inspection) -> bool {
    let limit = inspection.series(&Resource::Memory).and_then(|memory| memory.limit);
    ledger.residues.iter().filter(|residue| residue.step == first.step && residue.since <= first.from).any(|residue| {
        let kept = releases::kept(residue);
        if ledger.resource == Resource::Memory {
            return limit.is_some_and(|limit| ledger.level + (f64::from(REPETITIONS) + NEAR_STEPS) * kept >= limit);
        }
        !caches::explain(residue, kept)
    })
}

/// Returns whether a fault has left enough rises in a row for a finding, but no more than a pool can keep.
pub(super) fn may_fill_pool(ledger: &Ledger, step: &str) -> bool {
    ledger.residues.iter().any(|residue| residue.step == step && residue.times >= REPETITIONS && fits_pool(residue))
}

/// A pool can keep threads or connections for each client of a burst, and some grow only by a few with each burst.
fn fits_pool(residue: &Residue) -> bool {
    residue.pool_room.is_some_and(|room| room >= 0.0)
}

/// Makes the proven residues final.
pub(in super::super) fn settle_proven(residues: &mut Residues, monitor: &PodLeaksMonitor) {
    for ledger in &mut residues.ledgers {
        for index in 0..ledger.residues.len() {
            let found = judge(ledger, &ledger.residues[index], monitor, false);
            ledger.residues[index].is_settled = found.is_some_and(|found| found.evidence.is_proven);
        }
    }
}

/// Amount that a resource keeps gaining with faults.
#[derive(Clone, Copy)]
pub(in super::super) struct Step<'a> {
    pub(in super::super) amount: f64,
    /// Start of a sentence about it.
    pub(in super::super) title: &'a str,
}

/// Returns the amount that the next fault, or the next cycle of faults, is likely to add. That takes three similar rises of one fault, or a
/// rise with each of three faults.
pub(in super::super) fn find_step<'a>(ledger: &'a Ledger, monitor: &PodLeaksMonitor) -> Option<Step<'a>> {
    const SEVERAL: &str = "faults leave";
    let repeated = ledger.residues.iter().filter_map(|residue| {
        let ordinary = residue.calm.per_second(min_calm_seconds(monitor)).unwrap_or(0.0).max(0.0);
        Some(Step { amount: find_amount(residue, ordinary, false)?, title: &residue.title })
    });
    let of_cycle = repeated.reduce(|one, other| {
        let (amount, largest) = (one.amount + other.amount, if one.amount < other.amount { other } else { one });
        Step { amount, title: if largest.amount >= 0.8 * amount { largest.title } else { SEVERAL } }
    });
    let mut latest: Vec<f64> = ledger.residues.iter().map(releases::kept).collect();
    latest.sort_by(|one, other| other.total_cmp(one));
    let of_any_fault = latest.get(REPETITIONS as usize - 1).map(|&amount| Step { amount, title: SEVERAL });
    let steps = of_cycle.into_iter().chain(of_any_fault).filter(|step| step.amount >= ledger.noise);
    steps.max_by(|one, other| one.amount.total_cmp(&other.amount))
}

/// Returns the most important residue of each fault. Proven ones come first, and causes before their effects. A fault of clients
/// comes before one of the network, which also makes the clients of a load give up.
///
/// `exhausted` has the IDs of the inspections whose containers have run out of memory after faults.
pub(in super::super) fn find<'a>(
    residues: &'a Residues,
    monitor: &PodLeaksMonitor,
    exhausted: &[&str],
) -> Vec<Found<'a>> {
    let all = residues.ledgers.iter().flat_map(|ledger| ledger.residues.iter().map(move |it| (ledger, it)));
    let judge = |(ledger, residue): (&'a Ledger, &'a Residue)| {
        let is_exhausted = exhausted.contains(&ledger.inspection.as_str());
        judge(ledger, residue, monitor, is_exhausted && can_exhaust_memory(ledger, residue))
    };
    let mut all: Vec<Found<'a>> = all.filter_map(judge).collect();
    let rank = |Found { ledger, evidence, .. }: &Found<'a>| {
        let is_specific = (evidence.counts_objects, evidence.per_client.is_some());
        (Reverse(evidence.is_proven), &ledger.resource, Reverse(is_specific))
    };
    all.sort_by(|one, other| rank(one).cmp(&rank(other)).then(other.evidence.amount.total_cmp(&one.evidence.amount)));
    let mut steps = BTreeSet::new();
    all.retain(|found| steps.insert(&found.residue.step));
    let mut kept: Vec<Found<'a>> = Vec::new();
    for found in all.into_iter().take(MAX_EVIDENCE) {
        match kept.iter_mut().find(|earlier| earlier.has_same_readings(&found)) {
            Some(earlier) => {
                let (message, step) = (&earlier.evidence.message, &found.residue.step);
                earlier.evidence.message =
                    format!("{message}; the cause can also be {step}, which lies between the same samples");
            }
            None => kept.push(found),
        }
    }
    kept
}

/// Describes the class that grows fastest without faults, among those that also rise with each fault. Its growth can hide a residue.
pub(in super::super) fn describe_growing_class(residues: &Residues, monitor: &PodLeaksMonitor) -> Option<String> {
    let all = residues.ledgers.iter().flat_map(|ledger| &ledger.residues);
    let repeated = all.filter(|residue| find_amount(residue, 0.0, false).is_some());
    let rates = repeated.filter_map(|it| Some((it.class.as_ref()?, it.calm.per_second(min_calm_seconds(monitor))?)));
    let (class, per_second) = rates.max_by(|one, other| one.1.total_cmp(&other.1))?;
    let per_minute = (60.0 * per_second).round();
    if per_minute < 1.0 {
        return None;
    }
    Some(format!(
        "objects of the class {class} grow by {per_minute} per minute without faults too, which can be a cache that fills, so they aren't counted"
    ))
}

impl Found<'_> {
    fn has_same_readings(&self, other: &Self) -> bool {
        let (Some(one), Some(another)) = (self.residue.rises.last(), other.residue.rises.last()) else { return false };
        let overlap = one.from < another.until && another.from < one.until;
        overlap && std::ptr::eq(self.ledger, other.ledger) && self.residue.class == other.residue.class
    }
}

fn can_exhaust_memory(ledger: &Ledger, residue: &Residue) -> bool {
    let is_large = releases::kept(residue) >= smallest_leak(&ledger.resource);
    is_large && ledger.resource != Resource::Memory && residue.class.is_none()
}

/// Returns the usual amount of a residue, or `None` if its rises are too few, too small or shrinking. `ordinary` is the growth per second
/// without faults. A fatal residue has ended its container, which can happen before a third rise.
fn find_amount(residue: &Residue, ordinary: f64, is_fatal: bool) -> Option<f64> {
    let (first, second, last) = match residue.rises[..] {
        [first, second, last] => (first, second, last),
        [first, last] if is_fatal => (first, first, last),
        _ => return None,
    };
    let own = |rise: Rise| {
        let expected = ordinary * rise.work_seconds;
        Some(rise.amount - expected).filter(|own| *own >= residue.floor.max(expected / 2.0))
    };
    let mut amounts = [own(first)?, own(second)?, own(Rise { amount: releases::kept(residue), ..last })?];
    let [first, second, last] = amounts;
    if last < SIMILAR * second || second.midpoint(last) < SIMILAR * first {
        return None;
    }
    amounts.sort_by(f64::total_cmp);
    Some(amounts[1])
}

fn judge<'a>(ledger: &'a Ledger, residue: &'a Residue, monitor: &PodLeaksMonitor, is_fatal: bool) -> Option<Found<'a>> {
    let ordinary = residue.calm.per_second(min_calm_seconds(monitor)).map(|rate| rate.max(0.0));
    let amount = find_amount(residue, ordinary.unwrap_or(0.0), is_fatal)?;
    let last = residue.rises.last()?;
    // After a fault of the network, a program opens new connections, which the next such fault closes again.
    let can_be_pool = residue.was_cleared && last.clients.is_none();
    let has_stayed = residue.kept_seconds >= calm_time(monitor).as_seconds_f64() && !can_be_pool;
    let is_cache = caches::explain(residue, amount);
    let is_judged = ledger.resource != Resource::Memory && !is_cache && !fits_pool(residue);
    let mut evidence = ResidueEvidence {
        step: residue.step.clone(),
        pod: ledger.pod.clone(),
        resource: ledger.resource.clone(),
        site: residue.class.clone().or_else(|| find_site(residue, amount).map(|site| site.name.clone())),
        amount: amount.round(),
        counts_objects: residue.class.is_some(),
        per_client: last.clients.filter(|clients| *clients >= 1.0).map(|clients| amount / clients),
        times: residue.times,
        since: residue.since,
        is_proven: is_fatal || is_judged && ordinary.is_some() && has_stayed,
        message: String::new(),
    };
    let end = if is_fatal {
        ", until the pod ran out of memory"
    } else if ledger.resource == Resource::Memory {
        ", but allocators keep such memory for later, so it isn't counted"
    } else if is_cache {
        ", but this cache has a limit, so it isn't counted"
    } else if fits_pool(residue) {
        ", but a pool can keep two for each client, so it isn't counted"
    } else if !evidence.is_proven && residue.was_cleared {
        ", but a later fault cleared it; to decide about it, leave that fault out"
    } else if !evidence.is_proven {
        ", but the pod had too little time without faults to prove it"
    } else if ordinary.is_some_and(|rate| rate * last.work_seconds < NEGLIGIBLE * amount) {
        ", and ordinary requests leave none"
    } else {
        ""
    };
    evidence.message = format!("{}{end}", describe(&evidence, residue, ledger));
    Some(Found { ledger, evidence, residue })
}

/// Returns the site that has risen most. A site of the program explains more than the arrays that it keeps, although it is smaller.
pub(super) fn find_site(residue: &Residue, amount: f64) -> Option<&RisenSite> {
    let all = amount * f64::from(residue.times);
    let own = residue.sites.iter().find(|site| !site.is_generic && site.amount >= all / 20.0);
    own.or(residue.sites.first().filter(|site| site.amount >= all / 4.0))
}

fn describe(evidence: &ResidueEvidence, residue: &Residue, ledger: &Ledger) -> String {
    let ResidueEvidence { pod, resource, times, .. } = evidence;
    let unit = if evidence.counts_objects { "" } else { resource.unit().symbol() };
    // Two digits are all that the noise allows.
    let rounded = |value: f64| if (0.95..1.05).contains(&value) { 1.0 } else { (100.0 * value).round() / 100.0 };
    let per_client = evidence.per_client.map(|it| format!(" ({} for each client)", format::value(rounded(it), unit)));
    let place = match &evidence.site {
        Some(class) if evidence.counts_objects => format!(" of the class {class}"),
        Some(site) => describe_place(resource, ledger.has_classes, site),
        None => String::new(),
    };
    let (title, amount, per_client) = (&residue.title, evidence.describe_amount(), per_client.unwrap_or_default());
    format!("{title} {amount}{per_client}{place} in pod {pod}; this happened {times} times in a row")
}
