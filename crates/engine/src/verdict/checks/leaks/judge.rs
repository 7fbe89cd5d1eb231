//! Decides which resources of which containers leak.

use super::residues::{Step, find_ledger, find_step};
use soak_analysis::{AFTER_WARM_UP, Course, Series, Trend, is_sparse, late_rise, steep_trend, trend};
use soak_api::{
    checkpoint::{Gap, GapCause, Inspection, Residues, Resource, ResourceSeries, Runtime, Site},
    spec::monitor::PodLeaksMonitor,
    unit::Unit,
};

const MEBIBYTE: f64 = 1_048_576.0;
/// Time for which the memory of a healthy program can grow steadily, in hours.
const WARM_UP_HOURS: f64 = 1.0;
/// Time within which growing memory must reach its limit to fail during the warm-up, in hours.
const NEAR_HOURS: f64 = 1.0;
/// Number of collections that show the course of a heap.
const MIN_COLLECTIONS: u32 = 12;
/// Smallest growth for which a class of the program is named, in bytes.
const MIN_CLASS_GROWTH: f64 = 1_024.0;
/// Number of connections or threads that the pools of a program can gain with faults.
const MAX_POOLS: f64 = 400.0;
/// Share of its limit from which a resource is used up. The last sample before a kill is some seconds old.
const USED_UP: f64 = 0.9;
/// Number of further steps within which memory must reach its limit to fail.
pub(super) const NEAR_STEPS: f64 = 3.0;
/// Time after which a leak needs no confirmation if that is a third of the run, in hours. The rest can be outages and an idle time.
const DECIDED_HOURS: f64 = 0.25;
/// Shortest calm time that shows whether a resource grows without faults, in seconds.
const MIN_CALM_SECONDS: f64 = 30.0;

/// Result for one resource, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Judgment {
    TooShort,
    Clean,
    Unmeasured,
    Undecided,
    Leak,
}

/// Judgment of one resource of one container.
#[derive(Clone, Copy)]
pub(super) struct Finding<'a> {
    pub(super) inspection: &'a Inspection,
    pub(super) series: &'a ResourceSeries,
    pub(super) judgment: Judgment,
    pub(super) trend: Trend,
    /// Site that holds the growing part.
    pub(super) site: Option<&'a Site>,
    /// Step with which faults bring the memory near its limit.
    pub(super) step: Option<Step<'a>>,
}

impl Finding<'_> {
    /// Returns the time for which the container must run for a decision.
    pub(super) fn hours_to_decide(&self) -> Option<f64> {
        if self.step.is_some() {
            return None;
        }
        let hours = match self.trend.course {
            Course::TooShort(hours) if self.series.resource == Resource::Heap => {
                let rest = f64::from(self.inspection.pause_milliseconds) * f64::from(Inspection::MIN_REST_FACTOR);
                return Some(hours.max(f64::from(MIN_COLLECTIONS) * rest / 3_600_000.0));
            }
            Course::TooShort(hours) => return Some(hours),
            Course::Unclear(hours) => hours,
            Course::Steady if self.series.resource == Resource::Memory => self.trend.hours,
            Course::Steady => 3.0 * self.trend.hours,
            Course::Level | Course::AtLimit => return None,
        };
        if self.series.resource != Resource::Memory {
            return Some(hours);
        }
        if is_garbage(self) {
            return None;
        }
        // A fifth more covers the last time interval, which doesn't count yet.
        let until_near = self.hours_to_near_limit().map_or(f64::INFINITY, |left| self.trend.hours + left);
        Some(hours.max(1.2 * until_near.min(WARM_UP_HOURS)))
    }

    /// Returns the time until the memory is so near its limit that steady growth is a leak. Some runtimes collect their garbage before.
    fn hours_to_near_limit(&self) -> Option<f64> {
        if self.inspection.runtime.collects_late() {
            return None;
        }
        Some((self.hours_to_limit()? - NEAR_HOURS).max(0.0))
    }

    /// Returns the slowest growth per hour that would be a leak in a container of some age.
    pub(super) fn smallest_leak_per_hour(&self, hours: f64) -> f64 {
        amount(self.inspection, &self.series.resource).max(self.trend.level / 100.0) / (AFTER_WARM_UP * hours)
    }

    /// Returns the time until the resource reaches its own limit.
    pub(super) fn hours_to_limit(&self) -> Option<f64> {
        let hours = (self.series.limit? - self.series.total.last).max(0.0) / self.trend.per_hour;
        (hours.is_finite() && self.trend.per_hour > 0.0).then_some(hours)
    }

    /// Returns whether the resource was used up and has dropped since, as when the kernel kills one process of a container.
    fn has_dropped_from_limit(&self) -> bool {
        let Some(limit) = self.series.limit else { return false };
        let is_used_up = |value: f64| value >= USED_UP * limit;
        self.series.total.series.buckets().iter().any(|it| is_used_up(it.max.into())) && !is_used_up(self.trend.level)
    }

    /// Returns whether the resource has grown during faults, but much less between and after them.
    pub(super) fn grows_only_with_faults(&self, residues: &Residues) -> bool {
        self.calm_growth_per_hour(residues).is_some_and(|calm| calm < self.trend.per_hour / 2.0)
    }

    /// Returns whether the growth between and after the faults can be noise.
    fn is_level_without_faults(&self, residues: &Residues) -> bool {
        let ledger = find_ledger(residues, &self.inspection.id, &self.series.resource);
        ledger.is_some_and(|it| it.calm.seconds >= MIN_CALM_SECONDS && it.calm.amount < it.noise)
    }

    /// Returns whether the container has had faults, but too little time without them to tell a leak from their steps.
    fn lacks_calm_time(&self, residues: &Residues) -> bool {
        let ledger = find_ledger(residues, &self.inspection.id, &self.series.resource);
        ledger.is_some_and(|it| it.calm.seconds < MIN_CALM_SECONDS)
    }

    fn calm_growth_per_hour(&self, residues: &Residues) -> Option<f64> {
        let ledger = find_ledger(residues, &self.inspection.id, &self.series.resource)?;
        Some(3_600.0 * ledger.calm.per_second(MIN_CALM_SECONDS)?)
    }

    /// Returns whether a few steps can explain the growth, as when faults fill pools and allocators.
    fn can_be_steps(&self, monitor: &PodLeaksMonitor) -> bool {
        let resource = &self.series.resource;
        let is_young_memory = *resource == Resource::Memory && self.trend.hours < WARM_UP_HOURS;
        // A search for residues tells such pools from a leak.
        let fits_pools = monitor.residues.is_some() && resource.unit() != Unit::Bytes && self.trend.rise < MAX_POOLS;
        let is_unproven =
            self.judgment == Judgment::Undecided || self.judgment == Judgment::Leak && (is_young_memory || fits_pools);
        is_unproven && self.trend.course != Course::AtLimit && !self.inspection.ran_out_of_memory
    }

    /// Returns the step that the memory takes with faults, if a few more of them would reach its limit. An allocator stops far below.
    fn find_step_near_limit<'a>(&self, monitor: &PodLeaksMonitor, residues: &'a Residues) -> Option<Step<'a>> {
        if self.series.resource != Resource::Memory || self.inspection.ran_out_of_memory {
            return None;
        }
        let step = find_step(find_ledger(residues, &self.inspection.id, &Resource::Memory)?, monitor)?;
        (self.trend.level + NEAR_STEPS * step.amount >= self.series.limit?).then_some(step)
    }

    /// Returns whether the samples of this container begin in the second half of those of another, or later, as after a rollout.
    fn has_followed(&self, older: &Self) -> bool {
        let (own, other) = (&self.series.total.series, &older.series.total.series);
        match (start(own), start(other), other.end()) {
            (Some(own), Some(from), Some(until)) => own > from.midpoint(until),
            _ => false,
        }
    }

    /// Returns whether this is the warm-up of a container that approaches the level of an older, clean one.
    fn warms_up_like(&self, older: &Self) -> bool {
        older.judgment == Judgment::Clean
            && (&older.inspection.image, &older.series.resource) == (&self.inspection.image, &self.series.resource)
            && (older.trend.hours >= 1.5 * self.trend.hours || self.has_followed(older))
            && self.trend.level <= 1.15 * older.trend.level
    }
}

/// Returns the time of the first sample, in milliseconds after 1970.
fn start(series: &Series) -> Option<i64> {
    series.buckets().first()?.index.checked_mul(series.width().try_into().ok()?)
}

/// Returns the findings for all resources that a monitor doesn't ignore, worst first.
pub(super) fn judge<'a>(
    inspections: &[&'a Inspection],
    monitor: &PodLeaksMonitor,
    residues: &'a Residues,
) -> Vec<Finding<'a>> {
    let mut all: Vec<Finding<'a>> = Vec::new();
    for inspection in inspections {
        let judged = inspection.all_series.iter().filter(|it| monitor.checks(&it.resource));
        all.extend(judged.filter_map(|series| judge_series(inspection, series, monitor)));
    }
    for finding in all.iter_mut().filter(|it| it.can_be_steps(monitor)) {
        if finding.grows_only_with_faults(residues) || finding.is_level_without_faults(residues) {
            finding.judgment = Judgment::Clean;
        } else if monitor.residues.is_some() && finding.lacks_calm_time(residues) {
            finding.judgment = Judgment::Undecided;
        }
    }
    for finding in all.iter_mut().filter(|it| it.judgment < Judgment::Leak) {
        finding.step = finding.find_step_near_limit(monitor, residues);
        if finding.step.is_some() {
            let can_be_garbage = finding.inspection.runtime.collects_late();
            finding.judgment = if can_be_garbage { Judgment::Undecided } else { Judgment::Leak };
        }
    }
    let excuse = |finding: &Finding<'a>| {
        let is_growth = finding.judgment >= Judgment::Undecided && finding.trend.course != Course::AtLimit;
        let warms_up =
            is_growth && !finding.inspection.ran_out_of_memory && all.iter().any(|it| finding.warms_up_like(it));
        Finding { judgment: if warms_up { Judgment::TooShort } else { finding.judgment }, ..*finding }
    };
    let mut findings: Vec<_> = all.iter().map(excuse).collect();
    findings.sort_by(|one, other| {
        let is_named =
            |it: &Finding<'_>| it.site.is_some_and(|site| !site.is_generic) && it.series.resource != Resource::Memory;
        let key = |it: &Finding<'a>| {
            (std::cmp::Reverse((it.judgment, !it.grows_only_with_faults(residues), is_named(it))), &it.series.resource)
        };
        key(one).cmp(&key(other)).then(other.trend.rise.total_cmp(&one.trend.rise))
    });
    findings
}

/// Returns the leak that a container had before the first fault, if it has continued. Faults can make its course uneven, and they or
/// the kill of a process can clear it.
pub(super) fn find_early_leak<'a>(
    all: &[Finding<'_>],
    monitor: &PodLeaksMonitor,
    residues: &'a Residues,
) -> Option<Finding<'a>> {
    let has_continued = |early: &Finding<'_>| {
        let is_same =
            |it: &&Finding<'_>| it.inspection.id == early.inspection.id && it.series.resource == early.series.resource;
        let since_then = all.iter().find(is_same).filter(|now| now.trend.hours > early.trend.hours);
        let is_decided = early.trend.hours >= DECIDED_HOURS.max(since_then.map_or(0.0, |now| now.trend.hours) / 3.0);
        if is_decided || since_then.is_some_and(Finding::has_dropped_from_limit) {
            return true;
        }
        let overall =
            since_then.map(|now| (now.trend.level - early.trend.level) / (now.trend.hours - early.trend.hours));
        overall
            .into_iter()
            .chain(early.calm_growth_per_hour(residues))
            .any(|growth| growth >= early.trend.per_hour / 2.0)
    };
    let findings = judge(&[residues.early_leak.as_ref()?], monitor, &super::NO_RESIDUES);
    findings.into_iter().find(|early| early.judgment == Judgment::Leak && has_continued(early))
}

/// Returns the finding for a resource, or `None` if it has no samples and needs none.
fn judge_series<'a>(
    inspection: &'a Inspection,
    series: &'a ResourceSeries,
    monitor: &PodLeaksMonitor,
) -> Option<Finding<'a>> {
    let amount = amount(inspection, &series.resource);
    let mut total = trend(&series.total.series, amount, series.limit);
    // Collections get longer and rarer as a heap grows, so the fastest leaks have the fewest samples.
    if series.resource == Resource::Heap && total.course != Course::AtLimit {
        total = steep_trend(&series.total.series, amount).unwrap_or(total);
    }
    let finding = |judgment, trend| Finding {
        inspection,
        series,
        judgment,
        trend,
        site: find_site(inspection, series, &trend),
        step: None,
    };
    let judgment = match total.course {
        _ if is_cause_of_kill(inspection, series) => Judgment::Leak,
        Course::Steady | Course::AtLimit if series.resource == Resource::Memory => {
            judge_memory(&finding(Judgment::Undecided, total))
        }
        Course::Steady | Course::AtLimit => Judgment::Leak,
        Course::Unclear(_) => Judgment::Undecided,
        Course::Level => Judgment::Clean,
        Course::TooShort(_) => Judgment::TooShort,
    };
    // The noise of the other sites can hide a leak. Only the processes have sites of memory, and they have no less noise.
    let mut trends = series.sites.iter().map(|site| trend(&site.track.series, amount.max(total.level / 100.0), None));
    if judgment < Judgment::Leak
        && series.resource != Resource::Memory
        && let Some(site) = trends.find(|it| it.course == Course::Steady)
    {
        // A full cache can change its content without growing.
        let judgment = if total.rise >= site.rise / 2.0 { Judgment::Leak } else { Judgment::Undecided };
        return Some(finding(judgment, Trend { level: total.level, ..site }));
    }
    match &series.gap {
        Some(gap) if judgment <= Judgment::Clean && lacks_samples(inspection, &total) => {
            let is_needed = !is_tolerable(gap, &series.resource, inspection.runtime, monitor);
            is_needed.then(|| finding(Judgment::Unmeasured, total))
        }
        _ => Some(finding(judgment, total)),
    }
}

/// Returns whether a run can succeed without the samples of a resource, because another one shows its leaks too, or the spec says so.
fn is_tolerable(gap: &Gap, resource: &Resource, runtime: Runtime, monitor: &PodLeaksMonitor) -> bool {
    match (resource, gap.cause) {
        // Each socket is a descriptor, and each goroutine has a stack in memory.
        (_, GapCause::Tolerated | GapCause::Unwanted | GapCause::OtherProcesses | GapCause::OnlyCounted)
        | (Resource::Sockets | Resource::Goroutines, _) => true,
        // The memory of a Go program follows its heap closely.
        (Resource::Heap, _) => runtime == Runtime::Go && monitor.pprof_port.is_none(),
        _ => false,
    }
}

/// Returns whether the growth of a resource can be garbage that the runtime hasn't collected yet.
pub(super) fn is_garbage(Finding { inspection, series, .. }: &Finding<'_>) -> bool {
    series.resource == Resource::Memory && inspection.runtime.collects_late() && !has_heap(inspection)
}

fn has_heap(inspection: &Inspection) -> bool {
    inspection.series(&Resource::Heap).is_some_and(|heap| !heap.total.series.is_empty())
}

/// Returns the smallest growth after the warm-up that is a leak. Pools, compilers and allocators cause smaller ones.
fn amount(inspection: &Inspection, resource: &Resource) -> f64 {
    let has_whole_heap = inspection.series(&Resource::Heap).is_some_and(|heap| heap.gap.is_none());
    if *resource == Resource::Memory && has_whole_heap { 24.0 * MEBIBYTE } else { smallest_leak(resource) }
}

/// Returns the same without knowing the container.
pub(super) fn smallest_leak(resource: &Resource) -> f64 {
    match resource {
        Resource::Memory => 8.0 * MEBIBYTE,
        Resource::Processes => 20.0,
        Resource::Threads => 50.0,
        _ if resource.unit() == Unit::Bytes => Resource::SMALLEST_HEAP_LEAK,
        _ => 100.0,
    }
}

/// Judges memory that grows steadily or has reached its limit. It includes garbage and caches, so a short run proves a leak only if the
/// limit is near.
fn judge_memory(finding: &Finding<'_>) -> Judgment {
    let is_near = finding.hours_to_near_limit().is_some_and(|hours| hours <= 0.0);
    let is_proven = finding.trend.course == Course::Steady
        && !is_garbage(finding)
        && (is_near || finding.trend.hours >= WARM_UP_HOURS);
    if is_proven { Judgment::Leak } else { Judgment::Undecided }
}

/// Returns whether the heap or the memory has grown by a large part of the limit before the container was killed for lack of memory.
fn is_cause_of_kill(inspection: &Inspection, series: &ResourceSeries) -> bool {
    if !inspection.ran_out_of_memory {
        return false;
    }
    let Some(memory) = inspection.series(&Resource::Memory) else { return false };
    let limit = memory.limit.unwrap_or(memory.total.last);
    matches!(series.resource, Resource::Heap | Resource::Memory)
        && memory.total.last >= 0.6 * limit
        && series.total.last - series.total.first >= 0.2 * limit
}

/// Returns whether a resource was measured for less than most of the container's time.
fn lacks_samples(inspection: &Inspection, total: &Trend) -> bool {
    matches!(total.course, Course::TooShort(_)) || total.hours < 0.6 * hours(inspection)
}

/// Returns the time for which a container was inspected.
pub(super) fn hours(inspection: &Inspection) -> f64 {
    inspection.series(&Resource::Memory).map_or(0.0, |memory| trend(&memory.total.series, f64::INFINITY, None).hours)
}

/// Returns the site that has grown most. A site of the program explains more than the arrays that it keeps, although it is smaller.
fn find_site<'a>(inspection: &Inspection, series: &'a ResourceSeries, total: &Trend) -> Option<&'a Site> {
    let is_running = matches!(total.course, Course::Steady | Course::Unclear(_)) && !is_sparse(&series.total.series);
    let growth =
        |site: &Site| if is_running { late_rise(&site.track.series) } else { site.track.last - site.track.first };
    let all = if is_running { total.rise } else { series.total.last - series.total.first };
    let largest = |is_candidate: &dyn Fn(&Site) -> bool| {
        series.sites.iter().filter(|site| is_candidate(site)).max_by(|one, other| growth(one).total_cmp(&growth(other)))
    };
    // An object of a few bytes can keep a large array.
    let has_classes = inspection.runtime == Runtime::Jvm && series.resource == Resource::Heap;
    let least = if has_classes && is_running { MIN_CLASS_GROWTH.min(all / 200.0) } else { all / 200.0 };
    let is_steady = |site: &Site| !is_running || trend(&site.track.series, least, None).course == Course::Steady;
    let own = |site: &Site| !site.is_generic && growth(site) >= least && (growth(site) >= all / 4.0 || is_steady(site));
    let has_grown = all > 0.0 && total.course != Course::Level;
    has_grown.then(|| largest(&own).or_else(|| largest(&|site| growth(site) >= all / 4.0)))?
}
