//! Sentences about findings.

use super::judge::{Finding, Judgment, hours};
use soak_analysis::{Course, trend};
use soak_api::{
    checkpoint::{Quantity, Runtime},
    format,
};

/// Time beyond which a limit isn't mentioned.
const HOURS_PER_YEAR: f64 = 8_766.0;

/// Limit that a container reaches first.
pub(super) struct Limit {
    pub(super) hours: f64,
    name: String,
}

/// Returns the limit of a resource, or that of the memory if the container reaches it earlier.
pub(super) fn first_limit(finding: &Finding<'_>) -> Option<Limit> {
    let limit = |it: &Finding<'_>| {
        let hours = if it.trend.course == Course::AtLimit { 0.0 } else { it.hours_to_limit()? };
        let (quantity, limit) = (&it.profile.quantity, it.profile.limit?);
        let name = match quantity {
            Quantity::Memory | Quantity::Heap => format!("{quantity} limit of {}", format::bytes(limit)),
            _ => format!("limit of {}", amount(quantity, limit)),
        };
        Some(Limit { hours, name })
    };
    let memory = finding.life.profile(&Quantity::Memory).and_then(|profile| {
        let trend = trend(&profile.total.series, 0.0, None);
        (trend.course != Course::Level).then_some(Finding { profile, trend, ..*finding })
    });
    let limits = [Some(*finding), memory].into_iter().flatten().filter_map(|it| limit(&it));
    limits.filter(|it| it.hours <= HOURS_PER_YEAR).min_by(|one, other| one.hours.total_cmp(&other.hours))
}

/// Returns the sentence about a finding that isn't clean.
pub(super) fn describe(finding: &Finding<'_>, per_request: Option<f64>) -> String {
    let Finding { life, profile, judgment, trend, .. } = finding;
    let (pod, quantity) = (&life.pod, &profile.quantity);
    let per_request = per_request.map(|it| format!(" ({} per request)", format::value(it, quantity.unit().symbol())));
    let rate = format!("{} per hour{}", amount(quantity, trend.per_hour), per_request.unwrap_or_default());
    let growth = if trend.per_hour > 0.0 && trend.hours > 0.0 { rate } else { noun(quantity) };
    let growth = format!("{growth}{}", describe_site(finding));
    let end = match first_limit(finding) {
        _ if life.ran_out_of_memory => format!(", and ran out of memory after {}", format::forecast(hours(life))),
        Some(Limit { hours, name }) if hours <= 0.0 => format!(", and has reached its {name}"),
        Some(Limit { hours, name }) => format!(", and reaches its {name} in {}", format::forecast(hours)),
        None => String::new(),
    };
    let needed = finding
        .hours_to_decide()
        .map(|hours| format!("a decision needs a pod that runs for {}", format::forecast(hours)));
    match judgment {
        Judgment::Leak => format!("pod {pod} leaks {growth}{end}"),
        Judgment::Undecided => {
            let cure = needed.unwrap_or_else(|| "raise the limit to see whether the growth ends".into());
            format!("pod {pod} gains {growth}{end}, which can be a leak or a warm-up; {cure}")
        }
        Judgment::Unmeasured => {
            let cause = profile.gap.as_ref().map_or("", |gap| &gap.message);
            format!(
                "failed to measure the {} of pod {pod}: {cause}; to go without, add {quantity} to podLeaks.ignore",
                noun(quantity)
            )
        }
        Judgment::TooShort | Judgment::Clean => {
            format!(
                "no pod has enough samples of its {} between two restarts; {}",
                noun(quantity),
                needed.unwrap_or_default()
            )
        }
    }
}

pub(super) fn noun(quantity: &Quantity) -> String {
    match quantity {
        Quantity::Descriptors => "file descriptors".into(),
        Quantity::Gauge(name) => name.clone(),
        _ => quantity.to_string(),
    }
}

/// Returns a text such as `12 sockets` or `3 MiB of heap`.
fn amount(quantity: &Quantity, value: f64) -> String {
    let of = if matches!(quantity, Quantity::Heap | Quantity::Memory | Quantity::Gauge(_)) { "of " } else { "" };
    format!("{} {of}{}", format::value(value, quantity.unit().symbol()), noun(quantity))
}

fn describe_site(Finding { life, profile, site, .. }: &Finding<'_>) -> String {
    let Some(site) = site else { return String::new() };
    let link = match profile.quantity {
        Quantity::Heap if life.runtime == Runtime::Jvm && site.stack.is_empty() => "with objects of the class",
        Quantity::Heap | Quantity::Goroutines | Quantity::Gauge(_) => "in",
        Quantity::Descriptors => "on",
        Quantity::Sockets => "of the kind",
        Quantity::Threads | Quantity::Processes => "named",
        Quantity::Memory => "in the process",
    };
    format!(" {link} {}", site.name)
}
