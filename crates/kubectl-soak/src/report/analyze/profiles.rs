//! Inspections of `podLeaks` monitors, and their first and last profiles as files for `go tool pprof`.

use std::io;

use crate::report::records::RunRecords;
use soak_api::{
    checkpoint::{Resource, ResourceSeries},
    records::{InspectionRecord, ProfileRecord, SiteRecord},
    spec::monitor::{MAX_GAUGES, MAX_USAGE_MONITORS},
};
use soak_pprof::Frame;

/// Maximum number of inspections. Only forged records have more.
const MAX_INSPECTIONS: usize = 3 * MAX_USAGE_MONITORS;

/// Inspection with its place in the report.
#[derive(Clone, Copy)]
pub(crate) struct Inspected<'a> {
    pub(crate) monitor: &'a str,
    /// Position among the inspections of the monitor, from 1.
    pub(crate) number: usize,
    pub(crate) record: &'a InspectionRecord,
}

pub(crate) fn inspected(run: &RunRecords) -> impl Iterator<Item = Inspected<'_>> {
    let monitors = run.summary.iter().flat_map(|summary| &summary.monitors);
    let all = monitors.flat_map(|it| {
        it.inspections.iter().zip(1..).map(|(record, number)| Inspected { monitor: &it.name, number, record })
    });
    all.take(MAX_INSPECTIONS)
}

/// Returns the sites that have grown by at least 1 % of the largest one, and by more than noise.
pub(crate) fn grown_sites(profile: &ProfileRecord) -> impl Iterator<Item = &SiteRecord> {
    let growth = |site: &SiteRecord| site.last - site.first;
    let least = (profile.sites.iter().map(growth).fold(0.0, f64::max) / 100.0).max(2.0);
    profile.sites.iter().take(ResourceSeries::MAX_SITES).filter(move |site| growth(site) >= least)
}

impl<'a> Inspected<'a> {
    pub(crate) fn profiles(&self) -> impl Iterator<Item = &'a ProfileRecord> + use<'a> {
        self.record.profiles.iter().take(Resource::BUILT_IN.len() + MAX_GAUGES)
    }

    /// Returns the names of the files with the first and the last profile, or `None` if the resource has no profiles.
    pub(crate) fn file_names(&self, profile: &ProfileRecord) -> Option<[String; 2]> {
        let monitor: String =
            self.monitor.chars().filter(|it| it.is_ascii_alphanumeric() || *it == '-').take(40).collect();
        let has_files =
            matches!(profile.resource, Resource::Heap | Resource::Goroutines) && !profile.series.buckets.is_empty();
        has_files.then(|| {
            ["first", "last"].map(|time| format!("profile-{monitor}-{}-{}-{time}.pb.gz", self.number, profile.resource))
        })
    }
}

/// Returns the names and contents of all profiles. Each has the sites that have grown most, and one sample for all others.
pub fn profile_files(run: &RunRecords) -> io::Result<Vec<(String, Vec<u8>)>> {
    let mut files = super::cpu_profiles::files(run)?;
    for inspected in inspected(run) {
        for (profile, [first, last]) in inspected.profiles().filter_map(|it| Some((it, inspected.file_names(it)?))) {
            files.push((first, encode(profile, profile.first, |site| site.first)?));
            files.push((last, encode(profile, profile.last, |site| site.last)?));
        }
    }
    Ok(files)
}

#[expect(clippy::cast_possible_truncation, reason = "the conversion saturates")]
fn encode(profile: &ProfileRecord, total: f64, value: fn(&SiteRecord) -> f64) -> io::Result<Vec<u8>> {
    fn frame<'a>(function: &'a str, file: &'a str, line: u32) -> Frame<'a> {
        Frame { function: function.into(), file: file.into(), line }
    }
    let mut stacks = Vec::new();
    for site in &profile.sites {
        let mut frames: Vec<_> = site.stack.iter().map(|it| frame(&it.function, &it.file, it.line)).collect();
        frames.extend(frames.is_empty().then(|| frame(&site.name, "", 0)));
        stacks.push((frames, value(site) as i64));
    }
    let others = total - profile.sites.iter().map(value).sum::<f64>();
    stacks.push((vec![frame("other sites", "", 0)], others.max(0.0) as i64));
    let (sample_type, unit) =
        if profile.resource == Resource::Heap { ("inuse_space", "bytes") } else { ("goroutine", "count") };
    soak_pprof::write(sample_type, unit, &stacks)
}
