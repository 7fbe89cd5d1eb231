//! Resources of inspected pods, with the sites that have grown.

use minijinja::{Value, context};

use crate::report::{
    analyze::profiles::{self, Inspected},
    document::Report,
    records::RunRecords,
    render::charts::plots,
    sentences::format,
};
use soak_api::{
    MetricName,
    checkpoint::{Frame, Outcome},
    records::{ProfileRecord, SiteRecord},
};

/// Returns the variables of the template for each inspection. The first one of each monitor is the worst.
pub(super) fn describe(report: &Report, run: &RunRecords) -> Vec<Value> {
    let describe = |inspected: Inspected<'_>| {
        let profile = |profile: &ProfileRecord| {
            let (unit, name) = (profile.resource.unit().symbol(), profile.resource.to_string());
            let buckets = &profile.series.buckets;
            let mut checks = report.checks.iter().filter(|it| it.evidence.value.is_some() && inspected.number == 1);
            let metric = MetricName::resource(inspected.monitor, &name).to_string();
            let check = checks.find(|it| it.evidence.metric == metric && it.evidence.leak.is_some());
            let leak = check.and_then(|check| check.evidence.leak.as_ref());
            // The chart of a failed check stands next to its sentence.
            let has_plot = buckets.len() > 1 && check.is_none_or(|check| check.status.outcome != Outcome::Failed);
            let named = leak.and_then(|leak| leak.site.as_ref());
            let is_named = |site: &SiteRecord| named == Some(&site.name);
            let sites = profile.sites.iter().find(|site| is_named(site)).into_iter();
            let sites = sites.chain(profiles::grown_sites(profile).filter(|site| !is_named(site)));
            let sites = sites.map(|site| describe_site(site, is_named(site), unit));
            context! {
                plot => Value::from_safe_string(if has_plot { plots::draw_samples(&name, buckets, unit, &[]) } else { String::new() }),
                change => (!buckets.is_empty()).then(|| describe_change(profile.first, profile.last, unit)),
                limit => profile.limit.map(|limit| format::value(limit, unit)),
                is_suspect => leak.is_some(),
                problem => &profile.problem,
                sites => sites.collect::<Vec<_>>(),
                files => inspected.file_names(profile).map(Vec::from),
                name,
            }
        };
        context! {
            pod => &inspected.record.pod,
            restarts => inspected.record.restarts,
            ran_out_of_memory => inspected.record.ran_out_of_memory,
            is_first => inspected.number == 1,
            profiles => inspected.profiles().map(profile).collect::<Vec<_>>(),
        }
    };
    profiles::inspected(run).map(describe).collect()
}

fn describe_site(site: &SiteRecord, is_named: bool, unit: &str) -> Value {
    let frame = |Frame { function, file, line }: &Frame| {
        if file.is_empty() { function.clone() } else { format!("{function}\n    {file}:{line}") }
    };
    context! {
        is_named,
        name => &site.name,
        change => describe_change(site.first, site.last, unit),
        stack => site.stack.iter().map(frame).collect::<Vec<_>>().join("\n"),
    }
}

fn describe_change(first: f64, last: f64, unit: &str) -> String {
    format!("{} → {}", format::value(first, unit), format::value(last, unit))
}
