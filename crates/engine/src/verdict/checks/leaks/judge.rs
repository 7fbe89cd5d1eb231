//! Decides which resources of which containers leak.

use soak_analysis::{Course, Trend, late_rise, trend};
use soak_api::{
    checkpoint::{Inspection, Profile, Quantity, Runtime, Site},
    unit::Unit,
};

const MEBIBYTE: f64 = 1_048_576.0;
/// Time for which the memory of a healthy program can grow steadily, in hours.
const WARM_UP_HOURS: f64 = 1.0;
/// Time within which growing memory must reach its limit to fail during the warm-up, in hours.
const NEAR_HOURS: f64 = 1.0;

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
    pub(super) life: &'a Inspection,
    pub(super) profile: &'a Profile,
    pub(super) judgment: Judgment,
    pub(super) trend: Trend,
    /// Site that holds the growing part.
    pub(super) site: Option<&'a Site>,
}

impl Finding<'_> {
    /// Returns the time for which the container must run for a decision.
    pub(super) fn hours_to_decide(&self) -> Option<f64> {
        let hours = match self.trend.course {
            Course::TooShort(hours) => return Some(hours),
            Course::Unclear(hours) => hours,
            Course::Steady => 3.0 * self.trend.hours,
            Course::Level | Course::AtLimit => return None,
        };
        Some(if self.profile.quantity == Quantity::Memory { hours.max(1.25 * WARM_UP_HOURS) } else { hours })
    }

    /// Returns the time until the resource reaches its own limit.
    pub(super) fn hours_to_limit(&self) -> Option<f64> {
        let hours = (self.profile.limit? - self.profile.total.last).max(0.0) / self.trend.per_hour;
        (hours.is_finite() && self.trend.per_hour > 0.0).then_some(hours)
    }

    /// Returns whether this is the warm-up of a container that approaches the level of an older, clean one.
    fn warms_up_like(&self, older: &Self) -> bool {
        older.judgment == Judgment::Clean
            && (&older.life.image, &older.profile.quantity) == (&self.life.image, &self.profile.quantity)
            && older.trend.hours >= 1.5 * self.trend.hours
            && self.trend.level <= 1.15 * older.trend.level
    }
}

/// Returns the findings for all resources that `ignore` doesn't name, worst first.
pub(super) fn judge<'a>(lives: &[&'a Inspection], ignore: &[String]) -> Vec<Finding<'a>> {
    let is_judged = |profile: &&Profile| !ignore.contains(&profile.quantity.to_string());
    let of_life = |life: &&'a Inspection| {
        let life = *life;
        life.profiles.iter().filter(is_judged).filter_map(move |profile| judge_profile(life, profile))
    };
    let all: Vec<Finding<'a>> = lives.iter().flat_map(of_life).collect();
    let excuse = |finding: &Finding<'a>| {
        let is_growth = finding.judgment >= Judgment::Undecided && finding.trend.course != Course::AtLimit;
        let warms_up = is_growth && !finding.life.ran_out_of_memory && all.iter().any(|it| finding.warms_up_like(it));
        Finding { judgment: if warms_up { Judgment::TooShort } else { finding.judgment }, ..*finding }
    };
    let mut findings: Vec<_> = all.iter().map(excuse).collect();
    findings.sort_by(|one, other| {
        let is_named =
            |it: &Finding<'_>| it.site.is_some_and(|site| !site.is_generic) && it.profile.quantity != Quantity::Memory;
        let key = |it: &Finding<'a>| (std::cmp::Reverse((it.judgment, is_named(it))), &it.profile.quantity);
        key(one).cmp(&key(other)).then(other.trend.rise.total_cmp(&one.trend.rise))
    });
    findings
}

/// Returns the finding for a resource, or `None` if it has no samples and needs none.
fn judge_profile<'a>(life: &'a Inspection, profile: &'a Profile) -> Option<Finding<'a>> {
    let amount = amount(life, &profile.quantity);
    let total = trend(&profile.total.series, amount, profile.limit);
    let finding = |judgment, trend| Finding { life, profile, judgment, trend, site: find_site(profile, &trend) };
    let judgment = match total.course {
        _ if is_cause_of_kill(life, profile) => Judgment::Leak,
        Course::Steady | Course::AtLimit if profile.quantity == Quantity::Memory => {
            judge_memory(&finding(Judgment::Undecided, total))
        }
        Course::Steady | Course::AtLimit => Judgment::Leak,
        Course::Unclear(_) => Judgment::Undecided,
        Course::Level => Judgment::Clean,
        Course::TooShort(_) => Judgment::TooShort,
    };
    // The noise of the other sites can hide a leak. Only the processes have sites of memory, and they have no less noise.
    let sites = profile.sites.iter().filter(|_| judgment < Judgment::Leak && profile.quantity != Quantity::Memory);
    let mut trends = sites.map(|site| trend(&site.track.series, amount.max(total.level / 100.0), None));
    if let Some(site) = trends.find(|it| it.course == Course::Steady) {
        // A full cache can change its content without growing.
        let judgment = if total.rise >= site.rise / 2.0 { Judgment::Leak } else { Judgment::Undecided };
        return Some(finding(judgment, Trend { level: total.level, ..site }));
    }
    match &profile.gap {
        Some(gap) if judgment <= Judgment::Clean && lacks_samples(life, &total) => {
            (!gap.is_tolerable).then(|| finding(Judgment::Unmeasured, total))
        }
        _ => Some(finding(judgment, total)),
    }
}

/// Returns the smallest growth after the warm-up that is a leak. Pools, compilers and allocators cause smaller ones.
fn amount(life: &Inspection, quantity: &Quantity) -> f64 {
    let has_heap = life.profile(&Quantity::Heap).is_some_and(|heap| heap.gap.is_none());
    match quantity {
        Quantity::Memory if has_heap => 24.0 * MEBIBYTE,
        Quantity::Memory => 8.0 * MEBIBYTE,
        Quantity::Processes => 20.0,
        Quantity::Threads => 50.0,
        _ if quantity.unit() == Unit::Bytes => 4.0 * MEBIBYTE,
        _ => 100.0,
    }
}

/// Judges memory that grows steadily or has reached its limit. It includes garbage and caches, so a short run proves a leak only if the
/// limit is near. The JVM and Node.js collect their garbage before that.
fn judge_memory(finding: &Finding<'_>) -> Judgment {
    let is_near = finding.hours_to_limit().is_some_and(|hours| hours <= NEAR_HOURS)
        && !matches!(finding.life.runtime, Runtime::Jvm | Runtime::Node);
    let is_proven = finding.trend.course == Course::Steady && (is_near || finding.trend.hours >= WARM_UP_HOURS);
    if is_proven { Judgment::Leak } else { Judgment::Undecided }
}

/// Returns whether the heap or the memory has grown by a large part of the limit before the container was killed for lack of memory.
fn is_cause_of_kill(life: &Inspection, profile: &Profile) -> bool {
    let Some(memory) = life.profile(&Quantity::Memory).filter(|_| life.ran_out_of_memory) else { return false };
    let limit = memory.limit.unwrap_or(memory.total.last);
    matches!(profile.quantity, Quantity::Heap | Quantity::Memory)
        && memory.total.last >= 0.6 * limit
        && profile.total.last - profile.total.first >= 0.2 * limit
}

/// Returns whether a resource was measured for less than most of the container's time.
fn lacks_samples(life: &Inspection, total: &Trend) -> bool {
    matches!(total.course, Course::TooShort(_)) || total.hours < 0.6 * hours(life)
}

/// Returns the time for which a container was inspected.
pub(super) fn hours(life: &Inspection) -> f64 {
    life.profile(&Quantity::Memory).map_or(0.0, |memory| trend(&memory.total.series, f64::INFINITY, None).hours)
}

/// Returns the site that has grown most. A site of the program explains more than the arrays that it keeps, although it is smaller.
fn find_site<'a>(profile: &'a Profile, total: &Trend) -> Option<&'a Site> {
    let is_running = matches!(total.course, Course::Steady | Course::Unclear(_));
    let growth =
        |site: &Site| if is_running { late_rise(&site.track.series) } else { site.track.last - site.track.first };
    let all = if is_running { total.rise } else { profile.total.last - profile.total.first };
    let largest = |is_candidate: &dyn Fn(&Site) -> bool| {
        profile
            .sites
            .iter()
            .filter(|site| is_candidate(site))
            .max_by(|one, other| growth(one).total_cmp(&growth(other)))
    };
    let is_steady = |site: &Site| !is_running || trend(&site.track.series, all / 200.0, None).course == Course::Steady;
    let own =
        |site: &Site| !site.is_generic && growth(site) >= all / 200.0 && (growth(site) >= all / 4.0 || is_steady(site));
    let has_grown = all > 0.0 && total.course != Course::Level;
    has_grown.then(|| largest(&own).or_else(|| largest(&|site| growth(site) >= all / 4.0)))?
}
