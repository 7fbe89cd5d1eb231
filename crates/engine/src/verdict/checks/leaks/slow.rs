//! Finds a heap that grows steadily at one site, but by less than a leak. A reset can clear that before the run decides.

use super::judge::{Finding, smallest_leak};
use soak_analysis::{AFTER_WARM_UP, Course, trend};
use soak_api::checkpoint::{Resource, SlowLeak};

/// Share of the smallest leak that the site must gain.
const MIN_SHARE: f64 = 0.5;
/// Factor by which a deciding run exceeds the shortest one, because the growth varies.
const MARGIN: f64 = 1.5;

pub(super) fn find(findings: &[Finding<'_>]) -> Option<SlowLeak> {
    let heaps = findings.iter().filter(|finding| finding.series.resource == Resource::Heap);
    heaps.filter_map(find_in).max_by(|one, other| one.per_hour.total_cmp(&other.per_hour))
}

fn find_in(heap: &Finding<'_>) -> Option<SlowLeak> {
    let amount = smallest_leak(&Resource::Heap).max(heap.trend.level / 100.0);
    let sites = heap.series.sites.iter().filter(|site| !site.is_generic);
    let mut trends = sites.map(|site| (site, trend(&site.track.series, MIN_SHARE * amount, None)));
    // A full cache can change its content without growing.
    let (site, growth) = trends.find(|(_, it)| it.course == Course::Steady && heap.trend.rise >= it.rise / 2.0)?;
    let hours_to_decide = MARGIN * amount / (AFTER_WARM_UP * growth.per_hour);
    hours_to_decide.is_finite().then(|| SlowLeak {
        site: site.name.clone(),
        per_hour: growth.per_hour.round(),
        hours_to_decide,
    })
}
