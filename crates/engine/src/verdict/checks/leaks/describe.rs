//! Sentences about findings.

use super::{
    judge::{Finding, Judgment, hours, is_garbage},
    residues::Step,
};
use soak_analysis::{Course, Trend, trend};
use soak_api::{
    checkpoint::{Resource, Runtime},
    format,
    unit::Unit,
};

/// Time beyond which a limit has no forecast.
const HOURS_PER_YEAR: f64 = 8_766.0;
/// Multiple of the observed time beyond which a sentence leaves a limit out.
const MAX_EXTRAPOLATION: f64 = 100.0;

/// Limit that a container reaches first.
pub(super) struct Limit {
    pub(super) hours: f64,
    name: String,
}

/// Returns the limit of a resource, or that of the memory if the container reaches it earlier.
pub(super) fn first_limit(finding: &Finding<'_>) -> Option<Limit> {
    let limit = |it: &Finding<'_>| {
        let hours = if it.trend.course == Course::AtLimit { 0.0 } else { it.hours_to_limit()? };
        let resource = &it.series.resource;
        let limit = it.series.limit?;
        let name = match resource {
            Resource::Memory | Resource::Heap => format!("{resource} limit of {}", format::bytes(limit)),
            _ => format!("limit of {}", resource.describe_amount(limit)),
        };
        Some(Limit { hours, name })
    };
    let memory = finding.inspection.series(&Resource::Memory).and_then(|series| {
        let trend = trend(&series.total.series, 0.0, None);
        // The memory grows with the bytes that leak, and a sentence has only their rate.
        let per_hour = if finding.series.resource.unit() == Unit::Bytes { finding.trend } else { trend }.per_hour;
        (trend.course != Course::Level).then_some(Finding { series, trend: Trend { per_hour, ..trend }, ..*finding })
    });
    let limits = [Some(*finding), memory].into_iter().flatten().filter_map(|it| limit(&it));
    limits.filter(|it| it.hours <= HOURS_PER_YEAR).min_by(|one, other| one.hours.total_cmp(&other.hours))
}

/// Returns the sentence about a finding that isn't clean.
pub(super) fn describe(finding: &Finding<'_>, per_request: Option<f64>) -> String {
    let Finding { inspection, series, judgment, trend, step, .. } = finding;
    if let (Some(step), Judgment::Undecided | Judgment::Leak) = (*step, judgment) {
        return describe_step(finding, step);
    }
    let pod = &inspection.pod;
    let resource = &series.resource;
    let per_request = per_request.map(|it| format!(" ({} per request)", format::value(it, resource.unit().symbol())));
    let rate = format!("{} per hour{}", resource.describe_amount(trend.per_hour), per_request.unwrap_or_default());
    let growth = if trend.per_hour > 0.0 && trend.hours > 0.0 { rate } else { resource.noun() };
    let growth = format!("{growth}{}", describe_site(finding));
    let end = match first_limit(finding) {
        _ if inspection.ran_out_of_memory => {
            format!(", and ran out of memory after {}", format::forecast(hours(inspection)))
        }
        Some(Limit { hours, name }) if hours <= 0.0 => format!(", and has reached its {name}"),
        Some(Limit { hours, name }) if hours <= MAX_EXTRAPOLATION * trend.hours && !is_garbage(finding) => {
            format!(", and reaches its {name} in {}", format::forecast(hours))
        }
        _ => String::new(),
    };
    match judgment {
        Judgment::Leak => format!("pod {pod} leaks {growth}{end}"),
        Judgment::Undecided if is_garbage(finding) => {
            let runtime = inspection.runtime.title();
            format!("pod {pod} gains {growth}{end}, which can be garbage that {runtime} hasn't collected yet")
        }
        Judgment::Undecided => format!("pod {pod} gains {growth}{end}, which can be a leak or a warm-up"),
        Judgment::Unmeasured => describe_gap(finding),
        Judgment::TooShort | Judgment::Clean => {
            format!("no pod has enough samples of its {}", resource.noun())
        }
    }
}

/// Returns the sentence about memory that faults bring near its limit.
fn describe_step(Finding { inspection, series, judgment, trend, .. }: &Finding<'_>, step: Step<'_>) -> String {
    let [amount, level, limit] = [step.amount, trend.level, series.limit.unwrap_or_default()].map(format::bytes);
    let (title, pod) = (step.title, &inspection.pod);
    let claim = format!(
        "{title} {amount} of memory in pod {pod} each time, and it has reached {level} of its limit of {limit}"
    );
    if *judgment == Judgment::Leak {
        return claim;
    }
    format!("{claim}, which can be garbage that {} hasn't collected yet", inspection.runtime.title())
}

/// Returns the sentence about a resource that has too few samples for a known cause.
pub(super) fn describe_gap(Finding { inspection, series, .. }: &Finding<'_>) -> String {
    let resource = &series.resource;
    let cause = series.gap.as_ref().map_or("", |gap| &gap.message);
    format!("failed to measure the {} of pod {}: {cause}", resource.noun(), inspection.pod)
}

fn describe_site(Finding { inspection, series, site, .. }: &Finding<'_>) -> String {
    let Some(site) = site else { return String::new() };
    describe_place(&series.resource, inspection.runtime == Runtime::Jvm && site.stack.is_empty(), &site.name)
}

/// Returns the words that follow an amount to name its site.
pub(super) fn describe_place(resource: &Resource, is_class: bool, site: &str) -> String {
    let link = match resource {
        Resource::Heap if is_class => "with objects of the class",
        Resource::Heap | Resource::Goroutines | Resource::Gauge(_) => "in",
        Resource::Descriptors => "on",
        Resource::Sockets => "of the kind",
        Resource::Threads | Resource::Processes => "named",
        Resource::Memory => "in the process",
    };
    format!(" {link} {site}")
}
